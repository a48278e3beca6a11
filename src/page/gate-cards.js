/** Gates: requests for approval, runs in doubt, and the gate that a link opens. */
import { html } from "./html.js";
import { button, exactly, field, notBlank, span, text, visible } from "./parts.js";
import { gateNow, ownName, post } from "./store.js";

/** @typedef {import("../http/overview.ts").ShownGate} Gate */
/** @typedef {NonNullable<Gate["approvals"]>} Approvals */

/** @param {Gate} gate */
export function gateCard(gate) {
  const { name, approvals, missing } = gate;
  const kind = missing.length > 0 ? "Approval" : gate.kind === "inDoubt" ? "In doubt" : "Gate";
  const given = approvals?.given ?? [];
  return html`<li class="card" key=${name}>
    <h3><span class="kind">${kind}</span> ${text(name)}</h3>
    ${approvals && request(gate, approvals)}
    <p>${progress(gate)}${given.length > 0 && html` Approved by ${text(given.join(", "))}.`}</p>
    ${approvals && missing.length > 0 && answers(gate, approvals)}
    ${gate.kind === "inDoubt" && settling(gate)}
  </li>`;
}

/** All that an approver needs to know. @param {Gate} gate @param {Approvals} approvals */
function request(gate, { args, asker, corrected, runs = 0 }) {
  const earlier = corrected?.refusals.at(-1);
  const isOpen = gate.kind === "open";
  return html`${exactly(args)}
    <p class="faint">
      Asked by
      ${text(asker?.name ?? gate.by)}${asker?.isProven ? "" : " (name not proven)"}${isOpen && `, ${span(gate.since)} ago`}
    </p>
    ${
      isOpen &&
      corrected &&
      html`<p class="warning">
        It asked for other arguments
        before.${earlier && html` ${text(earlier.by)} refused some: ${text(earlier.reason)}`}
      </p>`
    }
    ${
      isOpen &&
      runs > 0 &&
      html`<p class="warning">
        It was begun before (${runs}×), and is said to have done nothing. Check that before you approve it
        again.
      </p>`
    }`;
}

/** @param {Gate} gate */
function progress(gate) {
  const { approvals, missing, by } = gate;
  if (gate.kind === "running") return html`${text(by)} is running it.`;
  if (gate.kind === "inDoubt")
    return html`${text(by)} began it ${span(gate.since)} ago, and nobody knows whether it finished:
    ${text(gate.because)}.`;
  if (gate.kind === "ran")
    return html`It has
      run${gate.resolvedBy && html`, says ${text(gate.resolvedBy)}${gate.isResolverProven ? "" : " (name not proven)"}`}.
      Receipt: <code>${text(JSON.stringify(gate.receipt))}</code>.`;
  if (approvals?.refused)
    return html`Refused by ${text(approvals.refused.by)}: ${text(approvals.refused.reason)}`;
  if (approvals === undefined || missing.length === 0) return "It may run.";
  return html`Needs ${approvals.needed - approvals.given.length} of ${text(missing.join(", "))}.`;
}

/** @param {Gate} gate @param {Approvals} approvals */
function answers(gate, approvals) {
  const { name, missing } = gate;
  const { args, runs = 0 } = approvals;
  const own = ownName() ?? "";
  if (!approvals.from.includes(own)) return undefined;
  const gone = "This changed nothing: the request has changed, or another person has answered.";
  const approve = () => ({
    title: `Approve ${name}?`,
    body: html`${request(gate, approvals)}
      <p>It may then run once, with exactly these arguments.</p>`,
    yes: "Yes, approve",
    act: async () => {
      const answer = await post("gates", name, "approve", { args, runs });
      if (!answer["approved"]) throw new Error(gone);
      return `You approved ${name}.`;
    },
  });
  const refuse = () => ({
    title: `Refuse ${name}?`,
    body: html`${exactly(args)}<label
        >Why? The caller is told.<input name="reason" required pattern=${notBlank} maxlength="300"
      /></label>`,
    yes: "Yes, refuse",
    act: async (/** @type {FormData} */ form) => {
      const answer = await post("gates", name, "refuse", { reason: field(form, "reason"), args });
      if (!answer["refused"]) throw new Error(gone);
      return `You refused ${name}.`;
    },
  });
  return html`<p class="buttons">
    ${missing.includes(own) && button("Approve", name, approve, "yes")}${button("Refuse", name, refuse, "no")}
  </p>`;
}

/** @param {Extract<Gate, { kind: "inDoubt" }>} gate */
function settling({ name, token, by }) {
  const resolve = async (/** @type {object} */ outcome) => {
    const answer = await post("gates", name, "resolve", { token, ...outcome });
    if (answer["resolved"]) return `You settled ${name}.`;
    const result = (await gateNow(name))?.kind === "ran" ? "counts" : "does not count";
    throw new Error(`This changed nothing: that run is no longer in doubt, and ${name} ${result} as run.`);
  };
  const ran = () => ({
    title: `Has ${name} run?`,
    body: html`<p>It will never run again.</p>
      <label>What came of it? Later callers get this.<input name="receipt" /></label>`,
    yes: "Yes, it has run",
    act: async (/** @type {FormData} */ form) => resolve({ ran: field(form, "receipt") }),
  });
  const notRun = () => ({
    title: `Did ${name} do nothing?`,
    body: html`<p>
      It may then run again. If it did take effect, or ${visible(by)} is still at it, it happens twice.
    </p>`,
    yes: "Yes, it did nothing",
    act: async () => resolve({}),
  });
  return html`<p class="buttons">
    ${button("It has run", name, ran)}${button("It did nothing", name, notRun)}
  </p>`;
}
