/** The second section: areas, locks and tasks, with their holders and those that wait. */
import { html } from "./html.js";
import { button, list, span, text } from "./parts.js";
import { post, state } from "./store.js";

/** @typedef {import("../http/overview.ts").ActivityRow} Row */

/** @param {import("./store.js").Overview} overview */
export function whoDoesWhat({ activity }) {
  const nothing =
    state.search === ""
      ? "Nobody works on anything."
      : "Nothing fits your search. It leaves out tasks that are ready or delayed.";
  return html`<section aria-labelledby="who">
    <h2 id="who">Who does what</h2>
    ${list(activity, activityRow) ?? html`<p class="faint">${nothing}</p>`}
  </section>`;
}

/** @param {Row} row */
function activityRow(row) {
  const { kind, name, id, client, token, sinceMs, heardAtMs, note, waits } = row;
  const title = id === undefined ? name : `${id} of ${name}`;
  const times = sinceMs && heardAtMs && ` for ${span(sinceMs)}, last heard ${span(heardAtMs)} ago`;
  return html`<li class="row" key=${JSON.stringify([kind, name, id, client, token])}>
    <div>
      <h3><span class="kind">${kind}</span> ${text(title)}</h3>
      ${client && html`<p>${text(client)} ${token ? "has it" : "has waited"}<span class="faint">${times || ""}</span></p>`}
      ${note && html`<p class="faint">${text(note)}</p>`} ${waits && html`<p>${text(waits)}</p>`}
    </div>
    ${token && button("Release", `${kind} ${title}`, () => releasing(row, `${kind} ${title}`))}
  </li>`;
}

/** @param {Row} row @param {string} title @returns {import("./store.js").Question} */
function releasing({ kind, name, id, client = "", token, heardAtMs }, title) {
  const next =
    kind === "task"
      ? "This attempt counts as failed. It goes back to its queue, or becomes a dead letter if that was its last."
      : "The next in line gets it at once.";
  return {
    title: `Release ${title}?`,
    body: html`${heardAtMs ? html`<p>${text(client)} was last heard ${span(heardAtMs)} ago.</p>` : ""}
      <p>
        ${next} This does not stop ${text(client || "its holder")}: if that still runs, both work on it until
        it notices.
      </p>`,
    yes: "Yes, release",
    act: async () => {
      if (kind === "task") await post("queues", name, "back", { id, token, reason: "A person released it." });
      const { evicted = true } =
        kind === "task"
          ? {}
          : await post(kind === "lock" ? "leases" : "areas", kind === "lock" ? name : undefined, "evict", {
              token,
            });
      return evicted ? `You released ${title}.` : `${client} no longer had ${title}.`;
    },
  };
}
