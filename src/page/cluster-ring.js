/** The agents of one moment in a ring, with their links and the messages on their way. */
import { html } from "./html.js";

/** @typedef {import("../simulator/stories/index.js").AgentFrame} AgentFrame */
/** @typedef {import("../simulator/stories/index.js").Film} Film */
/** @typedef {readonly [x: number, y: number]} Point */

const size = 400;
/** A lost message is drawn for this long, and vanishes before it is half-way. */
export const lostMicros = 20_000;
const flightMicrosMax = 1_000_000;

/** What a message is for, which decides its shape and colour. @param {string} kind @param {string} mechanism */
export function purposeOf(kind, mechanism) {
  // Phase 1 of Paxos elects a leader. PBFT has a `prepare`, too, but for each batch.
  if (kind === "prepare" && mechanism === "paxos") return "election";
  if (/vote|ballot|promised|suffix|campaign|view/i.test(kind)) return "election";
  return /heartbeat|ping|ack$|status|hibernat|rules|read/i.test(kind) ? "other" : "data";
}

/** An agent's role and faults. @param {AgentFrame} agent @param {number} time */
export function labelsOf({ condition, role, isSlow, isLiar, diskHangsUntil = 0 }, time) {
  if (condition === "down") return ["down"];
  const flags = {
    stopped: condition === "paused",
    slow: isSlow,
    lies: isLiar,
    "disk hangs": diskHangsUntil > time,
  };
  return [
    role === "leader" ? "★ leader" : role,
    ...Object.entries(flags).map(([label, is]) => is && label),
  ].filter((label) => typeof label === "string");
}

/** @param {{ film: Film, mechanism: string, time: number, label: string, chosen: string, choose: (name: string) => void }} given */
export function ring({ film, mechanism, time, label, chosen, choose }) {
  const agents = film.agentsAt(time);
  const radius = Math.min(40, 330 / agents.length);
  const places = new Map(agents.map(({ name }, at) => [name, placeOf(at, agents.length)]));
  const at = (/** @type {string} */ name) => places.get(name) ?? [0, 0];
  const cut = film.cutAt(time);
  const links = (agents.length > 13 ? [] : agents).flatMap(({ name: one }, count) =>
    agents
      .slice(0, count)
      .map(({ name: other }) =>
        link(at(one), at(other), [cut.has(`${one}>${other}`), cut.has(`${other}>${one}`)]),
      ),
  );
  const messages = film
    .flightsIn(time - flightMicrosMax, time)
    .map(({ time: sent, arrives, from, to, kind }) => {
      const share = (time - sent) / (arrives === undefined ? lostMicros : arrives - sent);
      return (
        share < 1 &&
        message(
          between(at(from), at(to), arrives === undefined ? 0.45 * share : share),
          purposeOf(kind, mechanism),
        )
      );
    });
  return html`<svg class="ring" viewBox="0 0 ${size} ${size}" role="group" aria-label=${label}>
    <g aria-hidden="true">${links}${messages.filter(Boolean)}</g>
    ${agents.map((agent) => node(agent, { time, radius, place: at(agent.name), isChosen: agent.name === chosen, isCaught: agents.some(({ doubts }) => doubts[agent.name] === "lying"), choose }))}
  </svg>`;
}

/** @param {number} at @param {number} count @returns {Point} */
function placeOf(at, count) {
  const angle = (2 * Math.PI * (at - (count % 2 === 0 ? 0.5 : 0))) / count;
  return [size / 2 + 142 * Math.sin(angle), size / 2 - 136 * Math.cos(angle)];
}

/** @param {Point} from @param {Point} to @param {number} share @returns {Point} */
function between([x, y], to, share) {
  return [x + (to[0] - x) * share, y + (to[1] - y) * share];
}

/** `cut`: each of the two directions. @param {Point} one @param {Point} other @param {readonly boolean[]} cut */
function link(one, other, cut) {
  const [x, y] = between(one, other, cut[0] === cut[1] ? 0.5 : cut[0] ? 0.35 : 0.65);
  return html`<path class=${cut.includes(true) ? "link cut" : "link"} d="M${one.join()}L${other.join()}" />
    ${cut.includes(true) && html`<text class="broken" x=${x} y=${y + 5}>✕</text>`}`;
}

/** @param {Point} place @param {string} purpose */
function message([x, y], purpose) {
  return purpose === "election"
    ? html`<path class=${purpose} d="M${x} ${y - 9}l9 9-9 9-9-9z" />`
    : html`<circle class=${purpose} cx=${x} cy=${y} r=${purpose === "data" ? 7 : 3} />`;
}

/** @param {AgentFrame} agent @param {{ time: number, radius: number, place: Point, isChosen: boolean, isCaught: boolean, choose: (name: string) => void }} how */
function node(agent, { time, radius, place, isChosen, isCaught, choose }) {
  const { name, condition, role, value = "", asked } = agent;
  const onKey = (/** @type {KeyboardEvent} */ event) => {
    if (event.key !== "Enter" && event.key !== " ") return;
    event.preventDefault();
    choose(name);
  };
  const labels = [...labelsOf(agent, time), ...(isCaught ? ["caught"] : [])].join(", ");
  const words = html`<text y="-8">${name}</text>
    <text y="14" class="value ${/^(red|green|blue)$/.test(value) ? value : ""}">${value}</text>
    <text y=${radius + 19} class="small">${labels}</text>
    <text y=${-radius - 10} class="small">${asked.length > 0 && `waits: ${asked.join(", ")} …`}</text>`;
  return html`<g
    class="agent ${condition} ${condition === "running" ? role : ""}"
    transform="translate(${place.join()})"
    role="button"
    tabindex="0"
    aria-pressed=${isChosen}
    aria-label=${radius > 24 ? undefined : `${name} ${value} ${labels}`}
    onClick=${() => choose(name)}
    onKeyDown=${onKey}
  >
    ${isChosen && html`<rect class="chosen" x=${-radius - 5} y=${-radius - 5} width=${2 * radius + 10} height=${2 * radius + 10} rx="10" />`}
    <circle r=${radius} />
    ${radius > 24 && words}
  </g>`;
}
