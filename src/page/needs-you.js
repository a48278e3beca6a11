/** The first section: all that waits for a person. */
import { gateCard } from "./gate-cards.js";
import { html } from "./html.js";
import { button, field, list, nowMs, span, text } from "./parts.js";
import { post, state } from "./store.js";

/** @typedef {import("./store.js").Overview} Overview */
/** @typedef {Overview["motions"]["rows"][number]} Motion */

/** @param {Overview} overview */
export function waitingCount({ approvals, motions, doubts, dead }) {
  return approvals.total + motions.total + doubts.total + dead.total;
}

/** @param {Overview} overview */
export function needsYou(overview) {
  const count = waitingCount(overview);
  const nothing = state.search === "" ? "Nothing waits for a person." : "Nothing fits your search.";
  /** Leaves out the gate that the link names, because it is shown first. @param {Overview["doubts"]} gates */
  const others = ({ rows, total }) => {
    const left = rows.filter(({ name }) => name !== overview.gate?.name);
    return { rows: left, total: total - rows.length + left.length };
  };
  return html`<section aria-labelledby="needs">
    <h2 id="needs" tabindex="-1">Needs you${count > 0 && ` (${count.toLocaleString("en")})`}</h2>
    ${
      overview.gate &&
      html`<ul>
        ${gateCard(overview.gate)}
      </ul>`
    }
    ${list(others(overview.approvals), gateCard)} ${list(overview.motions, motionCard)}
    ${list(others(overview.doubts), gateCard)} ${list(overview.dead, deadCard)}
    ${count === 0 && html`<p class="faint">${nothing}</p>`}
  </section>`;
}

/** @param {Motion} motion */
function motionCard(motion) {
  const { name, question, closesAtMs, missing } = motion;
  const closes = closesAtMs > nowMs() ? `Closes in ${span(closesAtMs)}` : "Due to close";
  const cast = async (/** @type {object} */ ballot, reason = "") => {
    await post("motions", name, "cast", { ballot, question, ...(reason && { reason }) });
    return `Your ballot on ${name} is counted.`;
  };
  const vote = () => ({
    title: `Vote on ${name}`,
    body: html`<fieldset>
        <legend>${text(question)}</legend>
        ${ballotFields(motion)}
      </fieldset>
      <label>Why? (optional)<input name="reason" /></label>`,
    yes: "Cast my ballot",
    act: async (/** @type {FormData} */ form) => cast(ballotIn(form, motion), field(form, "reason")),
  });
  const abstain = () => ({
    title: `Abstain on ${name}?`,
    body: html`<p>You count for the quorum, and for no answer.</p>`,
    yes: "Yes, abstain",
    act: async () => cast({ abstain: true }),
  });
  return html`<li class="card" key=${name}>
    <h3><span class="kind">Vote</span> ${text(name)}</h3>
    <p>${text(question)}</p>
    <p class="faint">${closes}. Yet to vote: ${missing.length}.</p>
    <p class="buttons">${button("Vote", name, vote, "yes")}${button("Abstain", name, abstain)}</p>
  </li>`;
}

/** @param {Motion} motion */
function ballotFields({ choices = [], rule, number }) {
  if (number !== undefined) {
    const { min, max, step, unit = "" } = number;
    return html`<label>
      From ${min} to ${max} ${text(unit)}<input
        name="number"
        type="number"
        required
        min=${min}
        max=${max}
        step=${step}
      />
    </label>`;
  }
  const type = rule === "approval" ? "checkbox" : "radio";
  const places = choices.map((_, at) => html`<option value=${at}>Place ${at + 1}</option>`);
  return choices.map((choice, at) => {
    const input =
      rule === "schulze"
        ? html`<select name="place" required>
            <option value="">Place …</option>
            ${places}
          </select>`
        : html`<input name="choice" type=${type} value=${at} required=${type === "radio"} />`;
    return html`<label class="choice">${input}${text(choice)}</label>`;
  });
}

/** @param {FormData} form @param {Motion} motion */
function ballotIn(form, { choices = [], rule, number }) {
  if (number !== undefined) return { number: Number(field(form, "number")) };
  const chosen = form.getAll("choice").map((at) => choices[Number(at)]);
  if (rule !== "schulze") return rule === "approval" ? { choices: chosen } : { choice: chosen[0] };
  const places = form.getAll("place").map(Number);
  const ranking = choices.map((_, place) => choices.filter((_choice, at) => places[at] === place));
  return { ranking: ranking.filter((equals) => equals.length > 0) };
}

/** @param {Overview["dead"]["rows"][number]} letter */
function deadCard({ name, id, value, attempts, reason, sinceMs }) {
  const task = `task ${id} of ${name}`;
  /** @param {"retry" | "remove"} verb @param {string} label @param {string} effect */
  const offer = (verb, label, effect) =>
    button(label, task, () => ({
      title: `${label} ${task}?`,
      body: html`<p><code>${text(value)}</code></p>
        <p>${effect}</p>`,
      yes: `Yes, ${verb}`,
      act: async () => {
        const { removed } = await post("queues", name, verb, { id });
        if (removed === false) throw new Error(`This changed nothing: ${task} is no longer a dead letter.`);
        return verb === "retry" ? `You put ${task} back.` : `You removed ${task}.`;
      },
    }));
  return html`<li class="card" key=${id}>
    <h3><span class="kind">Dead letter</span> ${text(task)}</h3>
    <p><code>${text(value)}</code></p>
    <p class="faint">Its attempt ${attempts} failed ${span(sinceMs)} ago: ${text(reason)}</p>
    <p class="buttons">
      ${offer("retry", "Retry", "It goes to the end of its queue, with all its attempts.")}
      ${offer("remove", "Remove", "It is gone for good. Tasks that wait for it become dead letters.")}
    </p>
  </li>`;
}
