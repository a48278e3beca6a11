import htm from "./htm.js";
import { h } from "./preact.js";

const parse = htm.bind(h);
/** @type {WeakMap<TemplateStringsArray, TemplateStringsArray>} */
const joined = new WeakMap();

/**
 * Markup in a template. A line break counts as a space, as in HTML: htm would drop it, and the formatter moves them.
 * @param {TemplateStringsArray} strings @param {unknown[]} values
 */
export function html(strings, ...values) {
  const lines =
    joined.get(strings) ??
    Object.assign(
      strings.map((each) => each.replaceAll(/\s*\n\s*/g, " ")),
      { raw: [] },
    );
  joined.set(strings, lines);
  return parse(lines, ...values);
}
