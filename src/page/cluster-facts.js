/** One moment in words: each agent's state and why, each mechanism's delay and disagreement, and how a run ended. */
import { invariants, isFault, traceSentence } from "../simulator/stories/index.js";
import { labelsOf } from "./cluster-ring.js";
import { html } from "./html.js";

/** @typedef {import("../simulator/stories/index.js").Film} Film */
/** @typedef {import("../simulator/stories/index.js").TraceLine} TraceLine */

export const seconds = (/** @type {number} */ micros, digits = 3) => `${(micros / 1e6).toFixed(digits)} s`;

/** Whether this line is an event of one agent, other than a message or an applied entry. @param {TraceLine} line */
export const isChange = (line) =>
  line.agent !== undefined && line["message"] === undefined && line.name !== "apply";

/** @param {Film} film @param {number} time @param {string} chosen @param {(name: string) => void} choose */
export function agentTable(film, time, chosen, choose) {
  const rows = film.agentsAt(time).map((agent) => {
    const { name, term, vote, last, commit, doubts } = agent;
    const facts = Object.entries({
      term,
      "voted for": vote,
      "log up to": last,
      "decided up to": commit,
    }).filter(([, value]) => value !== undefined && value !== null);
    const state = [
      ...labelsOf(agent, time),
      ...facts.map((fact) => fact.join(" ")),
      ...Object.entries(doubts).map(([of, is]) => `takes ${of} for ${is}`),
    ];
    const [change] = film.before(time, 1, (line) => line.agent === name && isChange(line));
    return html`<tr>
      <th scope="row">
        <button aria-pressed=${name === chosen} onClick=${() => choose(name)}>${name}</button>
      </th>
      <td>${state.join(", ")}</td>
      <td>${change && `${seconds(change.time)}: ${traceSentence(change)}${causeOf(film, change)}`}</td>
    </tr>`;
  });
  const lines = film.before(
    time,
    14,
    (line) => line.agent === chosen || (line.agent === undefined && isFault(line)),
  );
  const told = lines.map((line) => `${seconds(line.time, 6)}  ${traceSentence(line)}`).join("\n");
  return html`<table>
      <thead>
        <tr>
          <th>agent</th>
          <th>state</th>
          <th>last change, and why</th>
        </tr>
      </thead>
      <tbody>
        ${rows}
      </tbody>
    </table>
    <h2>What ${chosen} did last</h2>
    <p class="lines">${told}</p>`;
}

/**
 * The input behind a change: the message just before it in the trace, or else a timer, a sync or a client.
 * @param {Film} film @param {TraceLine} change
 */
function causeOf(film, change) {
  if (isFault(change) || ["start", "ask", "told", "value"].includes(change.name)) return "";
  const same = film.between(change.time - 1, change.time);
  const got = same
    .slice(0, same.indexOf(change))
    .findLast(({ name, agent }) => name === "receive" && agent === change.agent);
  if (got !== undefined) return `, after ${traceSentence(got)}`;
  if (change.name === "replicate") return ", for a client";
  return change.name === "commit"
    ? ", after a sync of its own disk"
    : ", after a time-out or an operator's order";
}

/** How long each request has waited, and for how long agents disagreed. @param {Film} film @param {number} time */
export function score(film, time) {
  const asked = film
    .before(time, 6, ({ name }) => name === "ask")
    .map(({ time: since, agent, value }) => {
      const told = film.after(
        since - 1,
        (line) => line.name === "told" && line.agent === agent && line["value"] === value,
      );
      const waited = `${Math.round((Math.min(time, told?.time ?? time) - since) / 1000)} ms`;
      return html`<li>
        ${String(value)}:
        ${told !== undefined && told.time <= time ? `answered after ${waited}` : `waits for ${waited}`}
      </li>`;
    });
  const micros = film.disagreementMicros(time);
  return html`<ul>
    ${asked}
    <li class=${micros > 0 ? "bad" : ""}>
      ${micros > 0 ? `of two minds for ${Math.round(micros / 1000)} ms` : "never of two minds"}
    </li>
  </ul>`;
}

/** @param {TraceLine} end @param {boolean} isWhole @param {() => void} show */
export function ending({ time, violated, detail, hash }, isWhole, show) {
  if (violated === "expectation" && !isWhole)
    return html`<p class="banner">
      The story does not fit this mechanism or seed, and ends at ${seconds(time)}: ${detail}
    </p>`;
  if (typeof violated !== "string")
    return html`<p>Nothing is wrong after ${seconds(time)}. Hash <code id="hash">${hash}</code>.</p>`;
  return html`<div class="banner" role="alert">
    <p><strong>✖ ${violated} is violated at ${seconds(time, 6)}</strong>: ${detail}</p>
    <p>
      ${Reflect.get(invariants, violated)} Hash <code id="hash">${hash}</code>.
      <button onClick=${show}>Go there</button>
    </p>
  </div>`;
}
