/** Adds our entries to the settings of other programs, and removes them, leaving all else as it is. */
import { randomUUID } from "node:crypto";

import { isRecord, thrownMessage } from "../../core/arguments.ts";
import { stringOrNumber } from "../../core/json-text.ts";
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

/** Sets the command of an MCP server's entry. The user's other settings in it stay. */
export function serverEdit(
  keys: readonly string[],
  value: { command: string; args: readonly string[] },
): JsonEdit {
  const add = (old: unknown): unknown =>
    isRecord(old) && "command" in old
      ? { ...value, ...old, command: value.command, args: withOptionsOf(old["args"], value.args) }
      : value;
  return { keys, value, change: (old, isAdding) => (isAdding ? add(old) : undefined) };
}

/** Our arguments, with the options that the user gave after `mcp`. */
function withOptionsOf(old: unknown, args: readonly string[]): readonly unknown[] {
  const options: unknown[] =
    Array.isArray(old) && old.includes("mcp") ? old.slice(old.indexOf("mcp") + 1) : [];
  const hasKind = options.some((option) => /^--as\b/.test(String(option)));
  return [...(hasKind ? args.slice(0, args.indexOf("--as")) : args), ...options];
}

/** Whether `theirs` is `ours`, perhaps with more settings, such as a `timeout` for our hook. */
function contains(theirs: unknown, ours: unknown): boolean {
  if (Array.isArray(ours))
    return Array.isArray(theirs) && ours.every((our) => theirs.some((their) => contains(their, our)));
  if (!isRecord(ours)) return theirs === ours;
  return isRecord(theirs) && Object.entries(ours).every(([key, our]) => contains(theirs[key], our));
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
  const change = (old: unknown, isAdding: boolean): unknown => {
    if (old === undefined) return isAdding ? [value] : undefined;
    if (!Array.isArray(old)) throw new Error(`${keys.join(".")} is not a list`);
    if (!isAdding && !old.some(isOurs)) return old;
    if (isAdding && old.some((item) => contains(item, value))) return old;
    const items = [...old.flatMap(withoutOurs), ...(isAdding ? [value] : [])];
    return items.length === 0 ? undefined : items;
  };
  return { keys, value, change };
}

export function jsonEdit(path: string, edits: readonly JsonEdit[]): FileEdit {
  const edit = (text: string, isAdding: boolean): string => {
    try {
      const json = text.trim() || "{}";
      // Errors must point into the user's text.
      JSON.parse(json);
      // Numbers that would be written differently pass through as marked strings.
      const mark = randomUUID();
      const marked = (token: string): string =>
        token.startsWith('"') || String(Number(token)) === token ? token : `"${mark}${token}"`;
      const old: unknown = JSON.parse(json.replaceAll(stringOrNumber, marked));
      const changed =
        edits.reduce((all, each) => changeAt(all, each.keys, (value) => each.change(value, isAdding)), old) ??
        {};
      if (JSON.stringify(changed) === JSON.stringify(old)) return text;
      const [indent = "  "] = /^[ \t]+/m.exec(text) ?? [];
      return `${JSON.stringify(changed, undefined, indent)}\n`
        .replaceAll(new RegExp(`"${mark}(.*?)"`, "g"), "$1")
        .replaceAll("\n", lineEndOf(text));
    } catch (error) {
      throw unchangeable(path, thrownMessage(error));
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

/** A string, a comment, or any other character. */
const tomlToken =
  /"""(?:\\[^]|[^\\])*?"{3,5}|'''[^]*?'{3,5}|"(?!"")(?:\\.|[^"\\\n])*"|'(?!'')[^'\n]*'|#.*|[^]/g;

/** A header, a key with its whole value, or a line with neither. */
interface Statement {
  readonly text: string;
  readonly table: string;
  readonly isHeader: boolean;
  /** A header's key is its table. Empty for a comment or a blank line. */
  readonly key: string;
  readonly strings: readonly string[];
}

/** Splits by tokens, because a line within a string or a list may look like a header. */
function statementsOf(path: string, toml: string): readonly Statement[] {
  const statements: Statement[] = [];
  let [tokens, depth, table] = [[] as string[], 0, ""];
  for (const { 0: token, index } of toml.matchAll(tomlToken)) {
    tokens.push(token);
    if (token === '"' || token === "'") break;
    depth += Number(token === "[" || token === "{") - Number(token === "]" || token === "}");
    if (depth !== 0 || (token !== "\n" && index + token.length < toml.length)) continue;
    const text = tokens.join("");
    const [, bracket, name = ""] = /^\s*(\[*)((?:"[^"]*"|'[^']*'|[^=\]#])*)/.exec(text)!;
    const key = name.replaceAll(/\s*(["']?)([\w-]+)\1\s*/g, "$2");
    if (bracket) table = key;
    statements.push({
      text,
      table,
      key,
      isHeader: bracket !== "",
      strings: tokens.filter((one) => /^["']/.test(one)),
    });
    tokens = [];
  }
  if (tokens.length > 0) throw unchangeable(path, "a quote or a bracket has no partner");
  return statements;
}

/** Like `serverEdit`, for a table. Strings and lists of them are written as in JSON. */
export function tomlEdit(
  path: string,
  table: string,
  settings: Readonly<Record<string, string | readonly string[]>>,
): FileEdit {
  const line = (key: string, value: unknown = settings[key]): string => `${key} = ${JSON.stringify(value)}`;
  const lines = [`[${table}]`, ...Object.keys(settings).map((key) => line(key))];
  const isOurs = (name: string): boolean => `${name}.`.startsWith(`${table}.`);
  const remove = (text: string, isGone: (name: string) => boolean): string =>
    statementsOf(path, text)
      .filter((one, at, all) => {
        // Comments above the next table stay. The blank line above ours goes.
        const next = all.slice(at).find(({ key }) => key !== "");
        if (one.key === "" && next?.isHeader !== false)
          return one.text.trim() !== "" || next === undefined || next !== all[at + 1] || !isGone(next.table);
        return !isGone(one.table);
      })
      .map((one) => one.text)
      .join("");
  const add = (text = ""): string => {
    const [end, all] = [lineEndOf(text), statementsOf(path, text)];
    for (const one of all) {
      const name = one.table === "" ? one.key : `${one.table}.${one.key}`;
      if (!isOurs(one.table) && (isOurs(name) || table.startsWith(`${name}.`)))
        throw unchangeable(path, `it sets ${name} inline, and setup needs a [header] for each server`);
    }
    const has = (key: string): boolean => all.some((one) => one.table === table && one.key === key);
    // A server at a URL has other settings than one that is started.
    if (has("url") || !all.some((one) => one.table === table)) {
      const others = remove(text, (name) => name === table);
      return (others === "" ? "" : others + end) + lines.join(end) + end;
    }
    const missing = Object.keys(settings).filter((key) => !has(key));
    const renewed = ({ text: old, key, isHeader, strings }: Statement): string => {
      if (isHeader) return [lines[0], ...missing.map((each) => line(each)), ""].join(end);
      if (key === "command") return line(key) + end;
      if (key !== "args") return old;
      const args = strings.map((one): unknown =>
        /^"[^"]/.test(one) ? basicString(path, one) : one.replace(/^("""|'''|["'])([^]*)\1$/, "$2"),
      );
      return line(key, withOptionsOf(args, settings[key] as readonly string[])) + end;
    };
    return all.map((one) => (one.table === table ? renewed(one) : one.text)).join("");
  };
  return { path, adds: lines, add, remove: (text) => text && remove(text, isOurs) };
}

/** TOML has a few escapes that JSON lacks. */
function basicString(path: string, quoted: string): unknown {
  try {
    return JSON.parse(quoted);
  } catch {
    throw unchangeable(path, `setup can't read an escape in ${quoted}`);
  }
}

export function unchangeable(path: string, why: string): Error {
  return refusal("BAD_VALUE", `${path} can't be changed: ${why}.`, "Correct it. Nothing was changed.");
}

function lineEndOf(text: string): string {
  return text.includes("\r\n") ? "\r\n" : "\n";
}
