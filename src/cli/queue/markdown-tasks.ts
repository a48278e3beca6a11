/** Reads the open tasks of a list in Markdown. */

interface Item {
  readonly indent: number;
  /** Undefined without a checkbox. */
  readonly isOpen: boolean | undefined;
  /** By level; empty for a level that is left out. */
  readonly headings: readonly string[];
  /** The enclosing item, whose first line is put before this one's text. */
  readonly parent: Item | undefined;
  readonly lines: string[];
}

interface TaskList {
  readonly tasks: readonly string[];
  /** The first line that would be an item, but lies in a block of code that is never closed. */
  readonly hidden: string | undefined;
}

/** Each task includes the lines indented below it. If any item has a checkbox, only unchecked items count. */
export function readTaskList(markdown: string): TaskList {
  const { items: all, hidden } = itemsIn(markdown);
  const wanted = all.some(({ isOpen }) => isOpen !== undefined) ? true : undefined;
  // Finished items count here, so that a task keeps its text when its twin is ticked off.
  const twins = Map.groupBy(
    all.filter(({ isOpen }) => isOpen === wanted || isOpen === false),
    textOf,
  );
  const tasks = all
    .filter(({ isOpen, lines }) => isOpen === wanted && !/^~~(?:(?!~~).)*~~ *$/.test(lines[0]!))
    .map((item) => [...headingsAmong(item, twins.get(textOf(item))!), textOf(item)].join(": "));
  return { tasks, hidden };
}

function textOf({ parent, lines }: Item): string {
  return (parent === undefined ? "" : `${parent.lines[0]}: `) + lines.join("\n").trim();
}

/** The headings that tell an item from others with the same text: none, the nearest, or all. */
function headingsAmong({ headings }: Item, twins: readonly Item[]): readonly string[] {
  const others = twins.filter((twin) => twin.headings.join() !== headings.join());
  if (others.length === 0) return [];
  const isEnough = others.every((other) => other.headings.at(-1) !== headings.at(-1));
  return isEnough ? headings.slice(-1) : headings.filter((heading) => heading !== "");
}

function itemsIn(markdown: string): { readonly items: readonly Item[] } & Pick<TaskList, "hidden"> {
  const plain = markdown
    .replaceAll(/\r\n?/g, "\n")
    .replaceAll("\t", "    ")
    // Drops front matter and comments. Code stays, fenced or inline, even if it has a comment. An open fence lasts to the end.
    .replace(/^---\n\w+:[^]*?\n---\n/, "")
    .replaceAll(
      /(^ *(`{3,}(?=[^`\n]*$)|~{3,})[^]*?(?:^ *\2[`~]* *(?=$|<!--)|(?![^]))|`[^`\n]*`)|<!--[^]*?-->/gm,
      "$1",
    );
  const items: Item[] = [];
  let current: Item | undefined;
  let headings: readonly string[] = [];
  /** The marks that opened the current block of code. Only a line of the same marks, at least as many, closes it. */
  let fence: string | undefined;
  let hidden: string | undefined;
  for (const line of plain.split("\n")) {
    const [, marks] = /^ *(`{3,}(?=[^`]*$)|~{3,})/.exec(line) ?? [];
    const isCode = marks !== undefined || fence !== undefined;
    if (fence === undefined) fence = marks;
    else if (marks === line.trim() && marks.startsWith(fence)) fence = undefined;
    const item = itemOf(line, headings, current);
    hidden = fence === undefined ? undefined : (hidden ?? item?.lines[0]);
    if (!isCode && item !== undefined && isOwnTask(item, current)) items.push((current = item));
    else if (current !== undefined && continues(current, line)) current.lines.push(line);
    else current = undefined;
    const [, above = "", heading] = /^#(#*) +(.*)/.exec(line) ?? [];
    if (!isCode && heading !== undefined)
      headings = [...Array.from(above, (_, level) => headings[level] ?? ""), heading];
  }
  return { items, hidden };
}

function itemOf(line: string, headings: readonly string[], before: Item | undefined): Item | undefined {
  const [, blanks = "", box, text] = /^( *)(?:[-*+]|\d+[.)]) +(?:\[([ xX-])\] +)?(\S.*)/.exec(line) ?? [];
  // A horizontal rule is no task, nor is a checkbox without a text.
  if (text === undefined || /^(?:[-* ]+|\[[ xX-]\] *)$/.test(text)) return undefined;
  let parent = before;
  while (parent !== undefined && parent.indent >= blanks.length) parent = parent.parent;
  return {
    indent: blanks.length,
    isOpen: box === undefined ? undefined : box === " ",
    headings,
    parent,
    lines: [text],
  };
}

/** A nested item is a task of its own only if it has a checkbox and the item above it is not an open task. */
function isOwnTask({ indent, isOpen }: Item, before: Item | undefined): boolean {
  return before === undefined || indent <= before.indent || (isOpen !== undefined && before.isOpen !== true);
}

/** Markdown also lets a paragraph go on without indentation. */
function continues({ indent, lines }: Item, line: string): boolean {
  const start = line.search(/\S/);
  return start < 0 || start > indent || (lines.at(-1)?.trim() !== "" && /^ *[\p{L}\p{N}]/u.test(line));
}
