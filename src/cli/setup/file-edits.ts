/** Adds our entries to the settings of other programs, and removes them, leaving all else as it is. */
import { isRecord, thrownMessage } from "../../core/arguments.ts";
import { refusal } from "../failure.ts";

/** Both functions take the file's text, and return the new one. Undefined: there is no file. */
export interface FileEdit {
  readonly path: string;
  /** The added lines, to show to the user. */
  readonly adds: readonly string[];
  add(text: string | undefined): string;
  remove(text: string | undefined): string | undefined;
}

/** Changes the value at `keys`. Undefined: there is none. */
interface JsonEdit {
  readonly keys: readonly string[];
  readonly value: unknown;
  change(old: unknown, isAdding: boolean): unknown;
}

export function propertyEdit(keys: readonly string[], value: unknown): JsonEdit {
  return { keys, value, change: (_old, isAdding) => (isAdding ? value : undefined) };
}

/** `mark` matches only the JSON of our item. */
export function listEdit(keys: readonly string[], value: unknown, mark: RegExp): JsonEdit {
  const isOurs = (item: unknown): boolean => mark.test(JSON.stringify(item));
  /** Somebody may have put a hook of their own into our group. */
  const withoutOurs = (item: unknown): readonly unknown[] => {
    if (!isOurs(item)) return [item];
    const hooks =
      isRecord(item) && Array.isArray(item["hooks"]) ? item["hooks"].filter((hook) => !isOurs(hook)) : [];
    return hooks.length === 0 ? [] : [{ ...(item as object), hooks }];
  };
  const change = (old: unknown = [], isAdding: boolean): unknown => {
    if (!Array.isArray(old)) throw new Error(`${keys.join(".")} is not a list`);
    if (isAdding && old.some((item) => JSON.stringify(item) === JSON.stringify(value))) return old;
    const items = [...old.flatMap(withoutOurs), ...(isAdding ? [value] : [])];
    return items.length === 0 ? undefined : items;
  };
  return { keys, value, change };
}

export function jsonEdit(path: string, edits: readonly JsonEdit[]): FileEdit {
  const edit = (text: string, isAdding: boolean): string => {
    try {
      const old: unknown = text.trim() === "" ? {} : JSON.parse(text.trim());
      const changed =
        edits.reduce((all, each) => changeAt(all, each.keys, (value) => each.change(value, isAdding)), old) ??
        {};
      if (JSON.stringify(changed) === JSON.stringify(old)) return text;
      const [indent = "  "] = /^[ \t]+/m.exec(text) ?? [];
      return `${JSON.stringify(changed, undefined, indent)}\n`.replaceAll("\n", lineEndOf(text));
    } catch (error) {
      throw refusal(
        "BAD_VALUE",
        `${path} can't be changed: ${thrownMessage(error)}.`,
        "Correct it. Nothing was changed.",
      );
    }
  };
  return {
    path,
    adds: edits.map(({ keys, value }) => `${keys.join(".")}: ${JSON.stringify(value)}`),
    add: (text = "") => edit(text, true),
    remove: (text) => text && edit(text, false),
  };
}

/** Drops objects that become empty. */
function changeAt(
  old: unknown,
  [key, ...rest]: readonly string[],
  change: (value: unknown) => unknown,
): unknown {
  if (key === undefined) return change(old);
  if (old !== undefined && !isRecord(old)) throw new Error(`an object is needed around ${key}`);
  const value = changeAt(old?.[key], rest, change);
  if (value === old?.[key]) return old;
  const changed = { ...old, [key]: value };
  return Object.values(changed).every((each) => each === undefined) ? undefined : changed;
}

/** Appends a table. Strings and lists of them are written as in JSON. */
export function tomlEdit(
  path: string,
  table: string,
  settings: Readonly<Record<string, string | readonly string[]>>,
): FileEdit {
  const lines = [
    `[${table}]`,
    ...Object.entries(settings).map(([key, value]) => `${key} = ${JSON.stringify(value)}`),
  ];
  const name = table
    .split(".")
    .map((key) => `\\s*["']?${key}["']?\\s*`)
    .join("\\.");
  // Matches our table up to the next one, without the comments above that one.
  const ours = (below: string): RegExp =>
    new RegExp(
      `(?:^\\r?\\n)?^[ \\t]*\\[${name}${below}\\].*\\r?\\n?(?:(?:[ \\t]*(?:#.*)?\\r?\\n)*[ \\t]*[^\\s#[].*\\r?\\n?)*`,
      "gm",
    );
  return {
    path,
    adds: lines,
    add: (text = "") => {
      const [end, others] = [lineEndOf(text), text.replace(ours(""), "")];
      if (text.includes(lines.join(end))) return text;
      const [parent, own] = table.split(".");
      const inline = `^\\s*${parent}(?:\\s*=|\\.["']?${own}\\b)|^\\s*\\[${parent}\\].*(?:\\r?\\n(?!\\s*\\[).*)*\\r?\\n\\s*["']?${own}["']?\\s*[.=]`;
      if (new RegExp(inline, "m").test(others))
        throw refusal(
          "BAD_VALUE",
          `${path} sets ${table} in a way that can't be changed here.`,
          "Remove that. Nothing was changed.",
        );
      return (others === "" ? "" : others + end) + lines.join(end) + end;
    },
    remove: (text) => text?.replace(ours("(?:\\.[^\\]]+)?"), ""),
  };
}

function lineEndOf(text: string): string {
  return text.includes("\r\n") ? "\r\n" : "\n";
}
