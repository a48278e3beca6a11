/** Agents as rows, and time from left to right: roles and terms, commits, messages, faults, and where an invariant broke. */
import { isFault } from "../simulator/stories/index.js";
import { lostMicros, purposeOf } from "./cluster-ring.js";

/** @typedef {import("../simulator/stories/index.js").Screening} Screening */
/** `time` is drawn at `nowShare` of the width, which shows `span` microseconds. @typedef {{ time: number, span: number }} Window */

const nowShare = 0.8;
const [left, top] = [62, 34];

/** @param {number} agents */
export function heightFor(agents) {
  return top + agents * rowHeightFor(agents) + 20;
}

/** @param {number} agents */
function rowHeightFor(agents) {
  return Math.max(14, Math.min(56, Math.floor(260 / agents)));
}

/** The moment and the row at a point of the picture. @param {HTMLCanvasElement} canvas @param {MouseEvent} event @param {Window} window @param {number} agents */
export function pointed({ clientWidth }, { offsetX, offsetY }, { time, span }, agents) {
  return {
    time: time + ((offsetX - left) / (clientWidth - left) - nowShare) * span,
    row: Math.floor((offsetY - top) / rowHeightFor(agents)),
  };
}

/** @param {HTMLCanvasElement} canvas @param {Screening} screening @param {Window} window */
export function drawTimeline(canvas, screening, window) {
  const { film, end } = screening;
  const picture = new Picture(canvas, [...film.agents.keys()], window);
  const { from, to, height } = picture;
  for (const [name, views] of film.agents) picture.row(name, views, Math.min(to, screening.time));
  for (const { time, arrives, from: sender, to: receiver, kind } of film.flightsIn(from - window.span, to)) {
    const [start, goal] = [picture.y(sender), picture.y(receiver)];
    const colour = { election: "gold", data: "blue", other: "line" }[purposeOf(kind, screening.mechanism)];
    const [x, y] =
      arrives === undefined
        ? [picture.x(time + Math.min(lostMicros, window.span / 50) / 2), (start + goal) / 2]
        : [picture.x(arrives), goal];
    picture.line(colour, [picture.x(time), start, x, y], 1, colour === "gold");
    if (arrives === undefined) picture.text("bad", "×", x - 3, y + 4);
  }
  for (const [label, x, y] of picture.labels) picture.text("faint", label, x, y);
  let freeFrom = -Infinity;
  for (const line of film.between(from, to)) {
    const x = picture.x(line.time);
    if (line.name === "commit") picture.commit(line.agent ?? "", x, String(line["commit"]));
    if (!isFault(line)) continue;
    picture.line("bad", [x, top - 4, x, line.agent === undefined ? height - 20 : picture.y(line.agent)]);
    if (x >= freeFrom)
      freeFrom = picture.text(
        "bad",
        `▼ ${typeof line["what"] === "string" && line.name === "fault" ? line["what"] : line.name}`,
        x - 5,
        top - 6,
      );
  }
  if (typeof end?.["violated"] === "string") {
    picture.line("bad", [picture.x(end.time), 0, picture.x(end.time), height], 4);
    picture.text("bad", `✖ ${end["violated"]}`, picture.x(end.time) + 6, 13);
  }
  picture.line("text", [picture.x(window.time), 0, picture.x(window.time), height - 16], 1.5);
  picture.frame();
}

class Picture {
  /** By row: labels left of this would overlap. @type {Map<string, number>} */
  #freeFrom = new Map();
  /** Row labels, drawn on top of the messages. @type {[string, number, number][]} */
  labels = [];

  /** @param {HTMLCanvasElement} canvas @param {readonly string[]} names @param {Window} window */
  constructor(canvas, names, { time, span }) {
    this.names = names;
    this.width = canvas.clientWidth;
    this.height = heightFor(names.length);
    this.from = time - nowShare * span;
    this.to = this.from + span;
    this.rowHeight = rowHeightFor(names.length);
    const style = getComputedStyle(canvas);
    this.colours = new Map(
      ["text", "faint", "line", "card", "page", "good", "bad", "blue", "gold", "warning"].map((name) => [
        name,
        style.getPropertyValue(`--${name}`),
      ]),
    );
    Object.assign(canvas, { width: this.width * devicePixelRatio, height: this.height * devicePixelRatio });
    this.pen = /** @type {CanvasRenderingContext2D} */ (canvas.getContext("2d"));
    this.pen.scale(devicePixelRatio, devicePixelRatio);
    this.pen.font = "12px system-ui, sans-serif";
  }

  /** @param {number} time */
  x(time) {
    return left + ((time - this.from) / (this.to - this.from)) * (this.width - left);
  }

  /** @param {string} name */
  y(name) {
    return top + (this.names.indexOf(name) + 0.5) * this.rowHeight;
  }

  /** One bar for each stretch with the same role and term. @param {string} name @param {readonly import("../simulator/stories/index.js").AgentFrame[]} views @param {number} until */
  row(name, views, until) {
    const starts = views.filter((view, at) =>
      ["condition", "role", "term"].some(
        (fact) => Reflect.get(view, fact) !== Reflect.get(views[at - 1] ?? {}, fact),
      ),
    );
    for (const [at, { time, condition, role, term }] of starts.entries()) {
      const [start, end] = [
        Math.max(left, this.x(time)),
        this.x(Math.min(until, starts[at + 1]?.time ?? until)),
      ];
      if (end <= start) continue;
      const isRunning = condition === "running";
      this.box(isRunning ? (role === "leader" ? "warning" : "page") : "line", [
        start,
        this.y(name) - this.rowHeight / 2 + 2,
        end - start - 1,
        this.rowHeight - 4,
      ]);
      const label = isRunning ? (role === undefined ? "" : `${role}, term ${term}`) : condition;
      if (this.pen.measureText(label).width < end - start)
        this.labels.push([label, start + 3, this.y(name) - this.rowHeight / 2 + 13]);
    }
  }

  /** @param {string} name @param {number} x @param {string} index */
  commit(name, x, index) {
    this.box("good", [x - 3, this.y(name) - 3, 6, 6]);
    if (x >= (this.#freeFrom.get(name) ?? 0) && this.rowHeight > 30)
      this.#freeFrom.set(name, this.text("good", index.slice(-6), x - 3, this.y(name) + 16));
  }

  /** Draws the axes: the agents' names on the left, and the times below. */
  frame() {
    this.box("card", [0, 0, left, this.height]);
    for (const name of this.names) this.text("text", name, 4, this.y(name) + 4);
    const step = 10 ** Math.ceil(Math.log10(((this.to - this.from) * 60) / this.width));
    for (let time = Math.max(0, Math.ceil(this.from / step) * step); time < this.to; time += step)
      this.text("faint", `|${time / 1e6} s`, this.x(time) - 1, this.height - 4);
  }

  /** @param {string} colour @param {readonly [number, number, number, number]} box */
  box(colour, box) {
    this.pen.fillStyle = this.colours.get(colour) ?? "";
    this.pen.fillRect(...box);
  }

  /** @param {string} colour @param {readonly [number, number, number, number]} ends */
  line(colour, [x, y, toX, toY], width = 1, isDashed = false) {
    this.pen.setLineDash(isDashed ? [4, 2] : []);
    Object.assign(this.pen, { strokeStyle: this.colours.get(colour), lineWidth: width });
    this.pen.beginPath();
    this.pen.moveTo(x, y);
    this.pen.lineTo(toX, toY);
    this.pen.stroke();
  }

  /** Returns where the next text may begin. @param {string} colour @param {string} words @param {number} x @param {number} y */
  text(colour, words, x, y) {
    this.pen.fillStyle = this.colours.get(colour) ?? "";
    Object.assign(this.pen, { strokeStyle: this.colours.get("card"), lineWidth: 3, lineJoin: "round" });
    this.pen.setLineDash([]);
    this.pen.strokeText(words, x, y);
    this.pen.fillText(words, x, y);
    return x + this.pen.measureText(words).width + 10;
  }
}
