/** Small pieces that all sections use. Preact sets what users wrote as text, never as markup. */
import { html } from "./html.js";
import { ask, refresh, set, state } from "./store.js";

/**
 * Spells out characters that can't be seen, that reorder their neighbours, or that pile up on them: they could disguise an amount.
 * @param {string} written
 */
export function visible(written) {
  return written.replaceAll(/\p{M}{5,}|(?! )[\p{C}\p{Z}\p{Default_Ignorable_Code_Point}\u2800]/gu, (found) =>
    Array.from(found, (character) => `\\u{${character.codePointAt(0)?.toString(16)}}`).join(""),
  );
}

/** Isolates a user's text, so that it can't change the writing direction of ours. @param {string} written */
export function text(written) {
  return html`<bdi>${visible(written)}</bdi>`;
}

/** JSON from left to right. Words and signs beyond ASCII are isolated, so that Hebrew or Arabic can't reorder their neighbours. @param {unknown} value */
function json(value) {
  return visible(JSON.stringify(value))
    .split(/((?:(?![ -~])[\p{L}\p{M}])+|[^ -~])/u)
    .map((piece, at) => (at % 2 === 0 ? piece : text(piece)));
}

/** A whole value, as JSON: strings keep their quotes, so "42" is not 42. @param {unknown} value */
export function exactly(value) {
  const isRecord = typeof value === "object" && value !== null && !Array.isArray(value);
  const entries = isRecord ? Object.entries(value) : [];
  if (entries.length === 0) return html`<p>Arguments: <code>${json(value)}</code></p>`;
  return html`<dl>
    ${entries.map(
      ([key, each]) =>
        html`<dt>${/^[\w-]+$/.test(key) ? key : json(key)}</dt>
          <dd>${json(each)}</dd>`,
    )}
  </dl>`;
}

/** The current time, by the agent's clock. */
export function nowMs() {
  return (state.overview?.timeMs ?? 0) + Date.now() - state.heardAtMs;
}

/** How far a time is from now. @param {number} timeMs */
export function span(timeMs) {
  const seconds = Math.round(Math.abs(nowMs() - timeMs) / 1000);
  if (seconds < 120) return `${seconds} s`;
  if (seconds < 7200) return `${Math.round(seconds / 60)} min`;
  return seconds < 172_800 ? `${Math.round(seconds / 3600)} h` : `${Math.round(seconds / 86_400)} days`;
}

/**
 * A button that asks before it changes anything. Readers get none.
 * @param {string} label @param {string} about For screen readers, which list the buttons without their cards.
 * @param {() => import("./store.js").Question} question @param {"yes" | "no" | ""} look
 */
export function button(label, about, question, look = "") {
  if (state.overview?.me.role === "read") return undefined;
  const isOff = state.problem !== undefined;
  const name = `${label} ${visible(about)}`;
  return html`<button class=${look} aria-label=${name} disabled=${isOff} onClick=${() => ask(question())}>
    ${label}
  </button>`;
}

/** @template Row @param {import("../http/overview-route.ts").ListHead<Row>} part @param {(row: Row) => unknown} draw */
export function list({ rows, total }, draw) {
  if (total === 0) return undefined;
  const more = () => {
    set({ rows: Math.min(rowsMax, state.rows * 4) });
    void refresh();
  };
  const rest = html`<p class="buttons faint">
    ${rows.length} of ${total.toLocaleString("en")}.
    ${state.rows < rowsMax ? html`<button onClick=${more}>Show more</button>` : " Search for the others."}
  </p>`;
  return html`<ul>
      ${rows.map(draw)}
    </ul>
    ${rows.length < total && rest}`;
}

const rowsMax = 3200;

/** An input's `pattern`. `required` alone accepts spaces, which {@link field} would trim to nothing. */
export const notBlank = ".*\\S.*";

/** @param {FormData} form @param {string} name */
export function field(form, name) {
  const value = form.get(name);
  return typeof value === "string" ? value.trim() : "";
}
