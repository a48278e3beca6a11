/** What the page knows, and how it talks to its agent. Every change goes through `set`, which draws the page anew. */

/** @typedef {import("../http/overview-route.ts").Overview} Overview */
/**
 * A confirmation dialog. It keeps what it showed when it opened, so a request that changes, or a list
 * that moves, can't redirect a click. `act` resolves to what it did, and rejects if it did not do that.
 * @typedef {{ title: string, body: unknown, yes: string, act: (form: FormData) => Promise<string> }} Question
 */
/** @typedef {{ key: string, isFirst: boolean }} Attempt With the same key, a repeat gets the first answer. */

const group = new URLSearchParams(location.search).get("group") ?? "main";
/** Behind a proxy, each prefix may lead to another cluster. */
const prefix = location.pathname.slice(0, -1);
/** The token's key in local storage. A cookie would go to every port of this host, and so to other programs' servers. */
const tokenKey = `quorate token ${group}${prefix}`;
const nameKey = "quorate name";
const answerMsMax = 6000;
/** A new dialog's yes button is disabled for this long: the second tap of a double tap may land on it. */
const unarmedMs = 500;
export const rowsAtFirst = 50;
const storage = openStorage();

export const state = {
  overview: /** @type {Overview | undefined} */ (undefined),
  /** When the agent last answered, by this browser's clock. */
  heardAtMs: 0,
  /** Why the last request for the overview failed. */
  problem: /** @type {Problem | undefined} */ (undefined),
  /** Why the agent refuses to show the gate of the link. */
  linkProblem: "",
  notice: "",
  question: /** @type {Question | undefined} */ (undefined),
  /** The last question that has been open long enough to take a yes. */
  armed: /** @type {Question | undefined} */ (undefined),
  isSending: false,
  /** Why the confirmed action or the sign-in failed. */
  failure: "",
  search: "",
  rows: rowsAtFirst,
};

/** A browser that blocks cookies throws, and an app's web view may have `null`. Then a sign-in lasts until the page is left. */
function openStorage() {
  try {
    localStorage.getItem(nameKey);
    return localStorage;
  } catch {
    /** @type {Map<string, string>} */
    const kept = new Map();
    return { getItem: kept.get.bind(kept), setItem: kept.set.bind(kept), removeItem: kept.delete.bind(kept) };
  }
}

/** @type {() => void} */
let draw = () => {};

/** @param {() => void} listener */
export function onChange(listener) {
  draw = listener;
}

/** @param {Partial<typeof state>} changes */
export function set(changes) {
  Object.assign(state, changes);
  draw();
}

/** What follows the `#` of the page's address. Browsers send it to no server. @param {string} name */
export function linked(name) {
  return new URLSearchParams(location.hash.slice(1)).get(name) ?? undefined;
}

class Problem extends Error {
  /** @param {number} status 0 if the agent did not answer. @param {string} message @param {unknown} [outcome] */
  constructor(status, message, outcome) {
    super(message);
    this.status = status;
    this.outcome = outcome;
  }
}

export function token() {
  return storage.getItem(tokenKey) ?? undefined;
}

/** The token, or else the typed name. All tabs of a browser share it, so another tab can change it. */
function identity() {
  return token() ?? storage.getItem(nameKey);
}

/** The proven name, or else the one that the person has typed. Only an admin may act under a typed name. */
export function ownName() {
  const { name, role = "admin" } = state.overview?.me ?? {};
  return name ?? (role === "admin" ? (storage.getItem(nameKey) ?? undefined) : undefined);
}

/** Asks the agent first: under a name that it refuses, the page could not even offer to change it. @param {string} name */
export async function takeName(name) {
  await request("overview", { as: name, rows: "0" }, undefined);
  storage.setItem(nameKey, name);
  return "";
}

/**
 * Rejects with a {@link Problem}.
 * @param {string} path @param {Record<string, string>} query @param {string | undefined} bearer @param {object} [body]
 * @param {Attempt} [attempt]
 * @returns {Promise<Record<string, unknown>>}
 */
async function request(path, query, bearer, body, attempt) {
  /** @type {Record<string, unknown>} */
  let answer;
  try {
    const response = await fetch(`v1/${path}?${new URLSearchParams({ group, ...query })}`, {
      headers: {
        "content-type": "application/json",
        ...(bearer && { authorization: `Bearer ${bearer}` }),
        ...(attempt && { "idempotency-key": attempt.key }),
      },
      signal: AbortSignal.timeout(answerMsMax),
      ...(body && { method: "POST", body: JSON.stringify(body) }),
    });
    answer = /** @type {typeof answer} */ (await response.json());
    if (response.ok) return answer;
    if (typeof answer["detail"] !== "string") throw new Error("a proxy has answered, not the agent");
  } catch {
    throw new Problem(0, "The agent did not answer. This may or may not have been done: look again.");
  }
  // The agent reports a denial's outcome as unknown, because an earlier request with this key may have succeeded. A first attempt has none before it.
  const outcome = answer["code"] === "DENIED" && attempt?.isFirst ? "notDone" : answer["outcome"];
  // We leave out the agent's hint, which is written for programmers.
  const doubt = body && outcome === "unknown" ? " It may or may not have been done: look again." : "";
  throw new Problem(Number(answer["status"]), String(answer["detail"]) + doubt, outcome);
}

/** @param {string} path @param {Record<string, string>} query @param {object} [body] @param {Attempt} [attempt] */
async function requestAsPerson(path, query, body, attempt) {
  const bearer = token();
  const as = bearer === undefined && state.overview?.me.name === undefined ? ownName() : undefined;
  return request(path, { ...query, ...(as && { as }) }, bearer, body, attempt);
}

/** Idempotency keys of the open dialog's commands whose outcome is unknown. Without them, a retry would mistake our first attempt for another person's answer. */
const keys = /** @type {Map<string, string>} */ (new Map());
/** The `identity` when the dialog opened. */
let asked = identity();

/** Sends a command about one thing. @param {string} kind @param {string | undefined} name @param {string} verb @param {object} body */
export async function post(kind, name, verb, body) {
  // URLs drop these segments, also if they are escaped.
  if (name === "." || name === "..")
    throw new Error(`Not done: a browser can't send the name "${name}". Use the quorate command.`);
  if (asked !== identity())
    throw new Error("Not sent: another tab has changed who you are. Cancel, and look again.");
  const path = name === undefined ? `${kind}/${verb}` : `${kind}/${encodeURIComponent(name)}/${verb}`;
  const command = JSON.stringify(body);
  const isFirst = !keys.has(command);
  const key = keys.get(command) ?? crypto.getRandomValues(new Uint32Array(4)).join("-");
  return requestAsPerson(path, {}, body, { key, isFirst }).catch((/** @type {Problem} */ problem) => {
    // After a refusal, the same key would only get that refusal again.
    if (problem.outcome !== "notDone") keys.set(command, key);
    throw problem;
  });
}

/** @param {string} gate */
export async function gateNow(gate) {
  return /** @type {Overview} */ (await requestAsPerson("overview", { gate, rows: "0" })).gate;
}

let refreshes = 0;

export async function refresh() {
  const own = ++refreshes;
  const gate = linked("gate");
  const query = { search: state.search, rows: String(state.rows) };
  let linkProblem = "";
  try {
    const answer = await requestAsPerson("overview", { ...query, ...(gate && { gate }) }).catch(
      async (/** @type {Problem} */ problem) => {
        if (!gate || ![400, 403].includes(problem.status)) throw problem;
        // A wrong link must not hide the rest of the page.
        linkProblem = problem.message;
        return requestAsPerson("overview", query);
      },
    );
    const overview = /** @type {Overview} */ (answer);
    if (own === refreshes) set({ overview, linkProblem, heardAtMs: Date.now(), problem: undefined });
  } catch (error) {
    const problem = /** @type {Problem} */ (error);
    if (own === refreshes)
      set({ problem, ...([401, 403].includes(problem.status) && { overview: undefined }) });
  }
}

/** With a valid token, 403 only says that its role does not allow something. @param {Problem | undefined} problem */
export function isSignedOut(problem) {
  return problem?.status === 401 || (problem?.status === 403 && token() === undefined);
}

/** @param {Question} question */
export function ask(question) {
  if (state.isSending) return;
  keys.clear();
  asked = identity();
  set({ question, failure: "", notice: "" });
  setTimeout(() => set({ armed: question }), unarmedMs);
}

/** Does what the person has agreed to. @param {() => Promise<string>} act */
export async function send(act) {
  set({ isSending: true, failure: "" });
  try {
    set({ notice: await act(), question: undefined, isSending: false });
  } catch (error) {
    set({ failure: /** @type {Error} */ (error).message, isSending: false });
  }
  await refresh();
}

/** @param {string} name @param {string} code */
export async function signIn(name, code) {
  const answer = await request("login", {}, undefined, { name, code });
  const old = token();
  storage.setItem(tokenKey, String(answer["token"]));
  // Revoke the old token: a name has a limited number, so an unused one could displace another browser's.
  if (old !== undefined) await request("logout", {}, undefined, { token: old }).catch(() => {});
  history.replaceState(null, "", location.pathname + location.search);
  return `You are signed in as ${name}.`;
}

export async function signOut() {
  await request("logout", {}, undefined, { token: token() });
  storage.removeItem(tokenKey);
  return "You are signed out.";
}
