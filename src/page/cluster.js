/** A cluster to break: the production cores in the simulator, in this page. */
import { agentTable, ending, isChange, score, seconds } from "./cluster-facts.js";
import {
  act,
  advance,
  change,
  goTo,
  hasEnd,
  isCaption,
  mechanisms,
  open,
  player,
  rewind,
} from "./cluster-player.js";
import { ring } from "./cluster-ring.js";
import { stories } from "./cluster-stories.js";
import { drawTimeline, heightFor, pointed } from "./cluster-timeline.js";
import { html } from "./html.js";
import { render } from "./preact.js";

/** @typedef {import("../simulator/stories/index.js").Screening} Screening */
/** @typedef {{ currentTarget: HTMLInputElement }} Input */

const speeds = { "1/100": 0.01, "1/10": 0.1, "1/3": 0.33, "real time": 1 };
const spans = {
  "3 ms": 3000,
  "30 ms": 30_000,
  "0.3 s": 300_000,
  "1 s": 1_000_000,
  "10 s": 10_000_000,
  "100 s": 100_000_000,
};
/** Which of the two sections at the bottom are open. */
const opened = { facts: false, story: false };

/** An event handler that draws the page afterwards. @template T @param {(event: T) => unknown} handle */
const then = (handle) => (/** @type {T} */ event) => {
  handle(event);
  draw();
};
const choose = then((/** @type {string} */ name) => (player.chosen = name));

const showEnd = then(stopAt);

function page() {
  const { screenings, link, problem, time } = player;
  const [first] = screenings;
  const isWhole = hasEnd(link);
  const tabs = Object.entries(stories).map(
    ([key, { name, story }]) =>
      html`<a href="#story=${key}" aria-current=${story === link.get("text") ? "page" : undefined}
        >${name}</a
      >`,
  );
  const said = first?.film.before(time, 1, isCaption)[0]?.["text"];
  return html`<header>
      <h1>A cluster to break</h1>
      <span class="faint">Quorate's own code, in a simulated world</span>
    </header>
    <nav class="row" aria-label="Stories">${tabs}</nav>
    <main>
      <div role="alert">${problem && html`<p class="banner">${problem}</p>`}</div>
      ${!isWhole && html`<p class="caption" aria-live="polite">${said}</p>`}
      ${screenings.map(({ end }) => end && ending(end, isWhole, () => showEnd(end.time)))}
      ${player.isLoading && html`<p role="status">Playing the run to its end: ${seconds(time, 1)} …</p>`}
      ${first && [stage(first, isWhole), controls(first), !isWhole && actions(first), more(first, isWhole)]}
    </main>`;
}

/** @param {Screening} first @param {boolean} isWhole */
function stage(first, isWhole) {
  const { screenings, time, chosen } = player;
  const ringOf = (/** @type {Screening} */ { film, mechanism }) =>
    ring({ film, mechanism, time, chosen, choose, label: `The agents of ${mechanisms[mechanism]}` });
  if (screenings.length > 1) {
    const columns = screenings.map(
      (each) =>
        html`<div>
          <h2>${mechanisms[each.mechanism]}</h2>
          ${ringOf(each)}${score(each.film, time)}
        </div>`,
    );
    return html`<div class="stage several">${columns}</div>`;
  }
  const names = [...first.film.agents.keys()];
  const point = (/** @type {MouseEvent & { currentTarget: HTMLCanvasElement }} */ event) => {
    const at = pointed(event.currentTarget, event, player, names.length);
    player.chosen = names[at.row] ?? chosen;
    opened.facts = true;
    stopAt(at.time);
  };
  return html`<div class=${isWhole ? "stage wide" : "stage"}>
    ${!isWhole && ringOf(first)}
    <div>
      <canvas
        role="img"
        aria-label="A row for each agent, with its messages over time. The table below has the same in words."
        style=${{ height: `${heightFor(names.length)}px` }}
        onClick=${then(point)}
      />
      <p class="faint">
        ◆ dashed: election · ● solid: data · pale: heartbeat · ■ decided · × lost. Click on a moment to stop
        there.
      </p>
    </div>
  </div>`;
}

/** @param {number} time */
function stopAt(time) {
  goTo(time);
  player.isPlaying = false;
}

/** @param {Screening} first */
function controls({ film }) {
  const { time, isPlaying, screenings } = player;
  const back = () => stopAt(film.before(time - 1, 1, isChange)[0]?.time ?? 0);
  const on = () => stopAt(film.after(time, isChange)?.time ?? time + 100_000);
  const most = Math.max(time, ...screenings.map((each) => each.time));
  const scrub = (/** @type {Input} */ { currentTarget }) => stopAt(1000 * Number(currentTarget.value));
  return html`<div class="row">
    <button onClick=${then(() => (player.isPlaying = !isPlaying))}>${isPlaying ? "Pause" : "Play"}</button>
    <button onClick=${then(back)}>Step back</button>
    <button onClick=${then(on)}>Step on</button>
    <input
      type="range"
      aria-label="Time in milliseconds"
      min="0"
      max=${Math.ceil(most / 1000)}
      value=${Math.round(time / 1000)}
      onInput=${then(scrub)}
    />
    <span id="time">${seconds(time)}</span>
    ${select("Speed", speeds, player.speed, (speed) => (player.speed = speed))}
    ${screenings.length === 1 && select("Show", spans, player.span, (span) => (player.span = span))}
  </div>`;
}

/** @template T @param {string} label @param {Readonly<Record<string, T>>} choices @param {T} present @param {(value: T) => unknown} take */
function select(label, choices, present, take) {
  const pick = (/** @type {Input} */ { currentTarget }) =>
    take(/** @type {T} */ (choices[currentTarget.value]));
  const options = Object.entries(choices).map(
    ([name, value]) => html`<option selected=${value === present}>${name}</option>`,
  );
  return html`<label
    >${label}<select onChange=${then(pick)}>
      ${options}
    </select></label
  >`;
}

/** Each button adds a line to the story. @param {Screening} first */
function actions({ film, mechanism }) {
  const { time, chosen: name, screenings } = player;
  const { condition, isSlow, isLiar } = film.agentsAt(time).find((agent) => agent.name === name) ?? {};
  const isUp = condition !== "down";
  const lines = [
    isUp ? ["Kill", `crash ${name}`] : ["Restart", `restart ${name}`],
    condition === "paused" ? ["Resume", `resume ${name}`] : ["Stop", isUp && `pause ${name}`],
    ["Cut off", `cut ${name} <-> others`],
    ["Heal all links", film.cutAt(time).size > 0 && "heal"],
    isSlow ? ["Speed up", `speed up ${name}`] : ["Slow down", `slow down ${name}`],
    ["Hang its disk", isUp && mechanism !== "gossip" && `hang disk ${name} for 1s`],
    ...(mechanism === "pbft" && screenings.length === 1
      ? [["Let it lie", !isLiar && `let ${name} lie`]]
      : []),
    ...requests().map(([label, line]) => [label, `${line} at ${name}`]),
  ];
  const buttons = lines.map(
    ([label, line]) =>
      html`<button disabled=${line === false} onClick=${then(() => act(String(line)))}>${label}</button>`,
  );
  return html`<div class="row" role="group" aria-label="Break it">
    ${select("Agent", Object.fromEntries([...film.agents.keys()].map((each) => [each, each])), name, choose)}${buttons}
  </div>`;
}

/** What a client can ask for in this story. */
function requests() {
  const text = player.link.get("text") ?? "";
  if (/^title: Voting|^vote /m.test(text))
    return [
      ["Vote yes", "vote yes"],
      ["Vote no", "vote no"],
    ];
  if (/^title: Attestation|^(affirm|deny) /m.test(text))
    return [
      ["Affirm", "affirm"],
      ["Deny", "deny"],
    ];
  return ["red", "green", "blue"].map((colour) => [`Ask for ${colour}`, `put colour ${colour}`]);
}

/** @param {Screening} first @param {boolean} isWhole */
function more({ film }, isWhole) {
  const { link, time, chosen } = player;
  /** @type {(key: keyof typeof opened, title: string, body: () => unknown) => unknown} */
  const section = (key, title, body) => {
    const toggle = (/** @type {{ currentTarget: HTMLDetailsElement }} */ { currentTarget }) =>
      (opened[key] = currentTarget.open);
    return html`<details open=${opened[key]} onToggle=${then(toggle)}>
      <summary>${title}</summary>
      ${opened[key] && body()}
    </details>`;
  };
  const submit = (/** @type {SubmitEvent & { currentTarget: HTMLFormElement }} */ event) => {
    event.preventDefault();
    change(/** @type {Record<string, string>} */ (Object.fromEntries(new FormData(event.currentTarget))));
    if (player.problem === "") rewind();
    scrollTo(0, 0);
  };
  const story = () =>
    html`<form key=${link.toString()} onSubmit=${then(submit)}>
      <p>
        The address of this page holds seed and story: it plays the same for everybody who has this version.
      </p>
      ${link.has("text") && html`<textarea name="text" aria-label="The story" rows="14" spellcheck=${false} defaultValue=${link.get("text")} />`}
      <div class="row">
        <label
          >Seed<input name="seed" inputmode="numeric" size="16" defaultValue=${link.get("seed") ?? "1"}
        /></label>
        <label
          >Mechanism<select name="mechanism">
            ${Object.entries({ ...mechanisms, ...(!isWhole && { all: "all four" }) }).map(([value, name]) => html`<option value=${value} defaultSelected=${value === link.get("mechanism")}>${name}</option>`)}
          </select></label
        >
        <button>Play from the start</button>
      </div>
    </form>`;
  return [
    section("facts", "Each agent at this moment, and why", () => agentTable(film, time, chosen, choose)),
    section("story", "Story and seed", story),
  ];
}

function draw() {
  render(page(), /** @type {HTMLElement} */ (document.querySelector("#app")));
  const [canvas, [first]] = [document.querySelector("canvas"), player.screenings];
  if (canvas !== null && first !== undefined) drawTimeline(canvas, first, player);
}

function start() {
  open();
  opened.facts ||= player.isLoading;
  draw();
}

let lastMs = performance.now();
/** @param {number} nowMs */
function frame(nowMs) {
  // Limit the step, so that a tab resumes where it was when it went into the background.
  if (advance(Math.max(0, Math.min(100, nowMs - lastMs)))) draw();
  lastMs = nowMs;
  requestAnimationFrame(frame);
}

addEventListener("hashchange", start);
addEventListener("resize", draw);
matchMedia("(prefers-color-scheme: dark)").addEventListener("change", draw);
start();
requestAnimationFrame(frame);
