/** The page of an agent: puts the sections together, and keeps them up to date. */
import { needsYou, waitingCount } from "./needs-you.js";
import { html } from "./html.js";
import { field, notBlank, nowMs, text, visible } from "./parts.js";
import { render } from "./preact.js";
import {
  ask,
  isSignedOut,
  linked,
  onChange,
  ownName,
  refresh,
  rowsAtFirst,
  send,
  set,
  signIn,
  signOut,
  state,
  takeName,
  token,
} from "./store.js";
import { sentence, theGroup } from "./the-group.js";
import { whoDoesWhat } from "./who-does-what.js";

/** @typedef {import("./store.js").Overview} Overview */

const refreshMs = 1000;
const hiddenRefreshMs = 10_000;
/** A banner says when the data was read, once it is older than this. */
const currentMs = 5000;

function page() {
  const { overview, notice } = state;
  return html`<header>
      <h1>Quorate</h1>
      ${person()}
    </header>
    <main>
      <div class="banners">
        <div role="alert">${trouble()}</div>
        <div role="status">${notice && html`<p class="banner">${text(notice)}</p>`}</div>
      </div>
      ${login() ?? (overview && sections(overview))}
    </main>
    ${dialog()}`;
}

/** @param {Overview} overview */
function sections(overview) {
  const search = (/** @type {{ currentTarget: HTMLInputElement }} */ { currentTarget }) => {
    set({ search: currentTarget.value, rows: rowsAtFirst });
    void refresh();
  };
  const missed = overview.gate === null ? linked("gate") : undefined;
  const isUnproven = overview.me.name === undefined && overview.me.role !== "admin";
  return html`<input
      type="search"
      aria-label="Search"
      placeholder="Search"
      value=${state.search}
      onInput=${search}
    />
    ${missed && html`<p class="warning">${state.linkProblem ? text(state.linkProblem) : html`There is no gate ${text(missed)}.`}</p>`}
    ${isUnproven && html`<p class="faint">To approve or vote, sign in with a link from <code>quorate login NAME</code>.</p>`}
    ${needsYou(overview)} ${whoDoesWhat(overview)} ${theGroup(overview)}
    <p class="faint"><a href="cluster">A cluster to break</a> shows how agents agree, in a simulation.</p>`;
}

function person() {
  const { me } = state.overview ?? {};
  const name = ownName();
  const label = me && html`<span class="faint">${name && html`${text(name)}, `}${me.role}</span>`;
  if (token() !== undefined) {
    const question = {
      title: "Sign out?",
      body: html`<p>To sign in again, you need a new link.</p>`,
      yes: "Yes, sign out",
      act: signOut,
    };
    return html`${label}<button onClick=${() => ask(question)}>Sign out</button>`;
  }
  if (me?.role !== "admin" || me.name !== undefined) return label;
  const question = {
    title: "Who are you?",
    body: html`<label>Your name<input name="name" required pattern=${notBlank} /></label>
      <p>This agent takes names at their word. <code>quorate gates rule</code> changes that.</p>`,
    yes: "Use this name",
    act: async (/** @type {FormData} */ form) => takeName(field(form, "name")),
  };
  return html`${label}<button onClick=${() => ask(question)}>
      ${name ? "Change name" : "Say who you are"}
    </button>`;
}

/** A link signs in only at a click, because chat and mail programs open links by themselves. */
function login() {
  const [code, name] = [linked("login"), linked("name")];
  const newLink = html`<p>Ask an admin for a link: <code>quorate login NAME</code> prints one.</p>`;
  if (code !== undefined && name !== undefined) {
    const go = () => void send(async () => signIn(name, code));
    const signedIn = state.overview?.me.name;
    return html`<section class="card">
      <h2>Sign in as ${text(name)}</h2>
      <p>This link works once. This browser stays signed in until you sign out.</p>
      <p class="buttons"><button class="yes" disabled=${state.isSending} onClick=${go}>Sign in</button></p>
      <p class="bad" role="alert">${state.failure}</p>
      ${state.failure && newLink}
      ${signedIn && html`<p><a href="#">Stay signed in as ${text(signedIn)}</a></p>`}
    </section>`;
  }
  if (!isSignedOut(state.problem)) return undefined;
  return html`<section class="card">
    <h2>You are not signed in</h2>
    ${token() !== undefined && html`<p>This browser's sign-in is no longer valid. If the cluster is new, sign out: you may need none.</p>`}
    ${newLink}
  </section>`;
}

function trouble() {
  const { overview, problem, heardAtMs } = state;
  const readAt = overview && new Date(heardAtMs - (overview.timeMs - overview.readAtMs));
  const since = readAt && `What you see is from ${readAt.toLocaleTimeString()}. `;
  if (problem === undefined || isSignedOut(problem)) {
    if (overview === undefined) return undefined;
    if (overview.isCurrent)
      return nowMs() - overview.readAtMs > currentMs && html`<p class="banner">${since}</p>`;
    const cause = overview.health?.findings.find(({ level }) => level === "problem");
    return html`<p class="banner">
      This agent gets no decisions at the moment, so this may be out of date. ${cause && sentence(cause)}
    </p>`;
  }
  if (problem.status !== 0) return html`<p class="banner">${text(problem.message)} ${since}</p>`;
  const others = (overview?.health?.members ?? [])
    .filter(({ id }) => id !== overview?.agent)
    .map(
      ({ id, address }) =>
        html`${" "}<a href=${`${location.protocol}//${address}/${location.search}`}
            >Open agent ${text(id)}</a
          >`,
    );
  return html`<p class="banner">Lost touch with the agent. ${since}Trying again.${others}</p>`;
}

function dialog() {
  const { question, armed, isSending, failure } = state;
  // We can't cancel a request that is under way, so the dialog stays to show its result.
  const close = (/** @type {Event} */ event) =>
    isSending ? event.preventDefault() : set({ question: undefined });
  const submit = (/** @type {SubmitEvent & { currentTarget: HTMLFormElement }} */ event) => {
    event.preventDefault();
    const form = new FormData(event.currentTarget);
    if (question !== undefined && !isSending) void send(async () => question.act(form));
  };
  const form =
    question &&
    html`<form onSubmit=${submit}>
      <h2 id="question" tabindex="-1">${text(question.title)}</h2>
      ${question.body}
      <p class="bad" role="alert">${visible(failure)}</p>
      <p class="buttons">
        <button type="button" disabled=${isSending} onClick=${close}>Cancel</button>
        <button class="yes" disabled=${armed !== question}>${isSending ? "Sending …" : question.yes}</button>
      </p>
    </form>`;
  return html`<dialog aria-labelledby="question" onCancel=${close}>${form}</dialog>`;
}

onChange(() => {
  render(page(), /** @type {HTMLElement} */ (document.querySelector("#app")));
  const count = state.overview === undefined ? 0 : waitingCount(state.overview);
  document.title = count === 0 ? "Quorate" : `(${count}) Quorate`;
  const modal = /** @type {HTMLDialogElement} */ (document.querySelector("dialog"));
  if (state.question !== undefined && !modal.open) {
    modal.showModal();
    // The browser would scroll to the first button, and so past what is asked.
    const first = modal.querySelector("input, select") ?? modal.querySelector("h2");
    /** @type {HTMLElement} */ (first).focus();
    modal.scrollTop = 0;
  }
  if (state.question !== undefined || !modal.open) return;
  modal.close();
  // The button that had the focus is about to go away with its card.
  if (state.notice !== "") document.getElementById("needs")?.focus({ preventScroll: true });
});

addEventListener("hashchange", () => {
  set({ failure: "" });
  void refresh();
});
// A held Enter would open a dialog, and then confirm it from its first field.
addEventListener("keydown", (event) => {
  if (event.repeat && event.key === "Enter") event.preventDefault();
});
addEventListener("online", () => void refresh());
document.addEventListener("visibilitychange", () => {
  // After a sleep the data is old, and the agent may not answer.
  set({});
  void refresh();
});
set({});

/** How long a notice stays. */
const noticeMs = 8000;
let shown = { notice: "", sinceMs: 0 };
for (;;) {
  // While the agent hangs, nothing else would draw the banner about old data.
  const redraw = setInterval(() => set({}), refreshMs);
  await refresh();
  clearInterval(redraw);
  if (shown.notice !== state.notice) shown = { notice: state.notice, sinceMs: Date.now() };
  else if (state.notice !== "" && Date.now() - shown.sinceMs > noticeMs) set({ notice: "" });
  await new Promise((resolve) => {
    setTimeout(resolve, document.hidden ? hiddenRefreshMs : refreshMs);
  });
}
