/** Reads the open tasks of a list in Markdown. */
interface Item {
  readonly indent: number;
  /** Undefined without a checkbox. */
  readonly isOpen: boolean | undefined;
  readonly heading: string;
  /** The enclosing item, whose first line is put before this one's text. */
  readonly parent: Item | undefined;
  readonly lines: string[];
}

/** Each task includes the lines indented below it. If any item has a checkbox, only unchecked items count. */
export function listItems(markdown: string): readonly string[] {
  const all = itemsIn(markdown);
  const wanted = all.some(({ isOpen }) => isOpen !== undefined) ? true : undefined;
  const tasks = all
    .filter(({ isOpen, lines }) => isOpen === wanted && !/^~~.*~~$/.test(lines[0]!))
    .map(({ heading, parent, lines }) => ({
      heading,
      text: (parent === undefined ? "" : `${parent.lines[0]}: `) + lines.join("\n").trim(),
    }));
  return tasks.map(({ heading, text }) =>
    tasks.some((other) => other.text === text && other.heading !== heading) ? `${heading}: ${text}` : text,
  );
}

function itemsIn(markdown: string): readonly Item[] {
  const plain = markdown
    .replaceAll(/\r\n?/g, "\n")
    .replaceAll("\t", "    ")
    .replaceAll(/^---\n\w+:[^]*?\n---\n|<!--[^]*?-->/g, "");
  const items: Item[] = [];
  let current: Item | undefined;
  let [heading, isInFence] = ["", false];
  for (const line of plain.split("\n")) {
    const isFence = /^ *(?:```[^`]*$|~~~)/.test(line);
    const isCode = isFence || isInFence;
    if (isFence) isInFence = !isInFence;
    const item = isCode ? undefined : itemOf(line, heading, current);
    if (item !== undefined && isOwnTask(item, current)) items.push((current = item));
    else if (current !== undefined && continues(current, line)) current.lines.push(line);
    else current = undefined;
    if (!isCode) heading = /^#+ +(.*)/.exec(line)?.[1] ?? heading;
  }
  return items;
}

function itemOf(line: string, heading: string, before: Item | undefined): Item | undefined {
  const [, blanks = "", box, text] = /^( *)(?:[-*+]|\d+[.)]) +(?:\[([ xX-])\] +)?(\S.*)/.exec(line) ?? [];
  if (text === undefined || /^[-* ]+$/.test(text)) return undefined;
  const parent = [before, before?.parent].find(
    (above) => above !== undefined && above.indent < blanks.length,
  );
  return {
    indent: blanks.length,
    isOpen: box === undefined ? undefined : box === " ",
    heading,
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
