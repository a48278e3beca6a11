import { mkdtempSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, test } from "vitest";

import { QuorateError } from "../../core/errors.ts";
import { limits } from "../../core/limits.ts";
import { type FileDecision, readDecisions } from "./decisions.ts";
import { wholeStream } from "./input-stream.ts";

let folder: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "quorate-decisions-"));
});
afterEach(() => {
  rmSync(folder, { recursive: true });
});

async function decisionsOf(content: string | Uint8Array, text?: true): Promise<FileDecision[]> {
  const path = join(folder, "d.jsonl");
  writeFileSync(path, content);
  const file = await readDecisions(path, { text });
  const decisions = [...file];
  expect(decisions).toHaveLength(file.length);
  expect(decisions.filter(({ id }) => id === undefined)).toHaveLength(file.withoutId);
  return decisions;
}

async function errorOf(content: string | Uint8Array): Promise<QuorateError> {
  const error: unknown = await decisionsOf(content).catch((cause: unknown) => cause);
  if (!(error instanceof QuorateError)) throw new Error("it was read, and should not have been");
  expect(error.outcome).toBe("notDone");
  error.message = error.message.replaceAll(`${folder}/`, "");
  return error;
}

describe("a file of decisions", () => {
  test("with an id and a value, the id becomes the request id and the value is decided", async () => {
    expect(await decisionsOf('{"id":"d-1","value":{"pay":5}}\n{"id":"d-2","value":null}')).toEqual([
      { line: 1, id: "d-1", value: { pay: 5 } },
      { line: 2, id: "d-2", value: null },
    ]);
  });

  test("any other line is proposed whole, and its id is the request id, too", async () => {
    const decisions = await decisionsOf(
      '{"id":"d-1","pay":5}\n\n"plain"\n[1,2]\n{"pay":6}\n{"id":"x","value":1,"why":2}',
    );
    expect(decisions).toEqual([
      { line: 1, id: "d-1", value: { id: "d-1", pay: 5 } },
      { line: 3, id: undefined, value: "plain" },
      { line: 4, id: undefined, value: [1, 2] },
      { line: 5, id: undefined, value: { pay: 6 } },
      { line: 6, id: "x", value: { id: "x", value: 1, why: 2 } },
    ]);
  });

  test("lines may end with CRLF, and the last needs no line end", async () => {
    expect(await decisionsOf("1\r\n2\r\n3")).toMatchObject([{ value: 1 }, { value: 2 }, { value: 3 }]);
  });

  test("an invalid line is reported before anything is proposed", async () => {
    const error = await errorOf('{"id":"a"}\n{"id":\n');
    expect(error.message).toBe("Line 2 of d.jsonl is not JSON; nothing was proposed.");
  });

  test("blank lines within an element count for the line of an error", async () => {
    expect((await errorOf('[\n{\n"a":1,\n\n\n"b": oops\n}\n]')).message).toMatch(/^Line 6 of /);
  });

  test("two lines with the same id are refused, because they would be one decision", async () => {
    expect((await errorOf('{"id":"a"}\n{"id":"b"}\n{"id":"a"}')).message).toContain(
      'Line 3 of d.jsonl has the id "a" of line 1',
    );
  });

  test("an id is a text or a whole number, and fits into a request id", async () => {
    expect(await decisionsOf('{"id":7,"value":"x"}')).toEqual([{ line: 1, id: "7", value: "x" }]);
    for (const id of ["7.5", "null"])
      expect((await errorOf(`{"id":${id}}`)).message).toContain(
        "an id that is neither a string nor a whole number",
      );
    expect((await errorOf('{"id":7}\n{"id":"7"}')).message).toContain('the id "7" of line 1');
    expect((await errorOf('{"id":""}')).message).toContain("has an empty id");
    expect((await errorOf(`{"id":"${"ä".repeat(33)}"}`)).message).toContain("more than 64 bytes");
    expect(await decisionsOf(`{"id":"${"ä".repeat(32)}"}`)).toHaveLength(1);
  });

  test("a list on a single line is one value, and a note says so", async () => {
    const path = join(folder, "tasks.json");
    writeFileSync(path, '[{"a":1},{"a":2}]');
    const file = await readDecisions(path);
    expect([...file]).toMatchObject([{ value: [{ a: 1 }, { a: 2 }] }]);
    expect(file.note).toContain("one value, a list of 2");
    writeFileSync(path, "[1,2]\n[3,4]\n");
    expect((await readDecisions(path)).note).toBeUndefined();
    writeFileSync(path, '{"id":"a","value":[1,2]}');
    expect((await readDecisions(path)).note).toBeUndefined();
  });

  test("an empty file is an error", async () => {
    for (const text of ["", "\n", "  \n\r\n\t\n"]) {
      const error = await errorOf(text);
      expect(error).toMatchObject({ code: "BAD_VALUE", outcome: "notDone" });
      expect(error.message).toBe("There is no decision in d.jsonl; nothing was proposed.");
    }
  });

  test("a value that is too large, or that JSON can't represent, is reported before anything is proposed", async () => {
    const fits = JSON.stringify("x".repeat(limits.entryBytesMax - 1000));
    expect(await decisionsOf(`1\n${fits}`)).toHaveLength(2);
    const error = await errorOf(`1\n${fits}\n${JSON.stringify("x".repeat(limits.entryBytesMax))}`);
    expect(error).toMatchObject({ code: "TOO_LARGE", outcome: "notDone" });
    expect(error.message).toMatch(
      /^Line 3 of d\.jsonl takes 1048\d+ bytes as a command, and 1048576 is the most/,
    );
    expect((await errorOf("1\n1e999")).message).toMatch(/^Line 2 of d\.jsonl .*too large or too precise/);
    expect((await errorOf(`${"[".repeat(200)}${"]".repeat(200)}`)).message).toMatch(
      /^Line 1 of d\.jsonl .*nested/,
    );
  });

  test("bare and imprecise numbers are treated as on the command line", async () => {
    const file = join(folder, "n.jsonl");
    writeFileSync(file, '1.10\n{"price":1.10}\n1.0\n');
    const decisions = await readDecisions(file);
    expect([...decisions].map(({ value }) => value)).toEqual(["1.10", { price: 1.1 }, "1.0"]);
    expect(decisions.note).toMatch(/^Line 1 and 1 more: 1\.10 is kept as a text/);
    const error = await errorOf('{"id":"a","order":1}\n{"id":"b","order":1212121212121212121}');
    expect(error.message).toContain("Line 2 of d.jsonl can't be kept: 1212121212121212121 is too large");
    expect(error.message).not.toContain(".;");
    expect(error.hint).toContain('"1212121212121212121"');
  });

  test("the error names the mistake in a line", async () => {
    const faults = {
      '{"id":"b"},': "a comma too many",
      '{"id":"b"} // the second': "a comment",
      "# the second": "a comment",
      "{'id':'b'}": "a single quote",
      b: "the word b without quotes",
    };
    for (const [line, fault] of Object.entries(faults)) {
      const { message } = await errorOf(`{"id":"a"}\r\n${line}\r\n{"id":"c"}`);
      expect(message).toContain(`Line 2 of d.jsonl is not JSON: it has ${fault}`);
      expect((await errorOf(`[\n{"id":"a"}, ${line.replace(/,$/, ",,")}\n]`)).message).toMatch(/^Line 2 of/);
    }
    for (const first of ["{'id':'a'}", "'a'", "ann", '{"id":"a"},', "// mine"]) {
      expect((await errorOf(`${first}\n{"id":"b"}`)).message).toMatch(
        /^Line 1 of d\.jsonl is not JSON: it has/,
      );
    }
  });

  test.each([
    ["in a line", `{"id":"a"}\n{"id":"b","value":"${"long ".repeat(100)}}\n{"id":"c"}\n`],
    ["in an array", `[{"id":"a"},\n{"id":"b","value":"${"long ".repeat(100)}},\n{"id":"c"}]\n`],
    ["among many escaped ones", `{"id":"a"}\n{"id":"b","value":"${'\\"'.repeat(400_000)}}\n`],
  ])("an unterminated string is reported %s, however long it is", async (_where, content) => {
    expect((await errorOf(content)).message).toMatch(/^Line 2 .* a quote that does not end/);
  });

  test("an array may go over several lines", async () => {
    const many =
      '\uFEFF[{"id":"a","value":1},\r\n  {\r\n    "id": "b",\r\n "value": [2]\r\n  },\r\n\r\n 3, "4]"\r\n]\r\n';
    const expected = [
      { line: 1, id: "a", value: 1 },
      { line: 2, id: "b", value: [2] },
      { line: 7, id: undefined, value: 3 },
      { line: 7, id: undefined, value: "4]" },
    ];
    expect(await decisionsOf(many)).toEqual(expected);
    expect(await decisionsOf('[\n{"id":"a"}\n, {"id":"b"}]')).toHaveLength(2);
    expect((await errorOf('[\n{"id":"a"},\n{"id":"b"},\n')).message).toContain("the array does not end");
    expect((await errorOf('[\n{"id":"a"},\n{"id":"b",\n')).message).toMatch(
      /^Line 3 of d\.jsonl is not JSON/,
    );
  });

  test("a table may come from a spreadsheet: its delimiter, and a title above its header", async () => {
    const expected = [
      { id: "17", value: { id: "17", pay: "bob, jr", cents: 5 } },
      { id: "018", value: { id: "018", pay: "ann\nlee", cents: "1.50" } },
    ];
    const rows = [
      ["ID", "pay", "cents"],
      ["17", '"bob, jr"', "5"],
      ["018", '"ann\nlee"', "1.50"],
    ];
    for (const delimiter of [",", ";", "\t"]) {
      const table = rows.map((cells) => cells.join(delimiter)).join("\r\n");
      for (const title of ["", "Payments\r\n\r\n", `"Payments, all"${delimiter.repeat(2)}\r\n`]) {
        const decisions = await decisionsOf(`\uFEFF${title}${table}\r\n${delimiter.repeat(2)}\r\n`);
        expect(decisions).toMatchObject(expected);
        expect(decisions[0]?.line).toBe(title.split("\n").length + 1);
      }
    }
    expect(await decisionsOf("Payments\nid;value\na;7\n;1234567890123456789\n")).toMatchObject([
      { line: 3, id: "a", value: 7 },
      { line: 4, id: undefined, value: { value: "1234567890123456789" } },
    ]);
  });

  test.each([
    ["mixed line ends", "id,value\r\na,x\r\nb,y\nc,z\n"],
    ["carriage returns alone", "id,value\ra,x\rb,y\rc,z\r"],
    [
      "carriage returns alone, in JSON",
      '{"id":"a","value":"x"}\r{"id":"b","value":"y"}\r{"id":"c","value":"z"}',
    ],
    ["a blank behind each comma", "id, value\na, x\nb, y\nc, z\n"],
    ["a Markdown fence", "```csv\nid,value\na,x\nb,y\nc,z\n```\n"],
    [
      "a Markdown fence around JSON",
      '```json\n[{"id":"a","value":"x"},\n{"id":"b","value":"y"},{"id":"c","value":"z"}]\n```',
    ],
  ])("a file with %s has the same decisions as a clean one", async (_form, content) => {
    expect(await decisionsOf(content)).toMatchObject([
      { id: "a", value: "x" },
      { id: "b", value: "y" },
      { id: "c", value: "z" },
    ]);
  });

  test("a table without a header, and cells that belong to no column, are refused", async () => {
    expect((await errorOf("a,5\nb,6")).message).toMatch(/^Line 2 of d\.jsonl has cells below 5/);
    expect((await errorOf("id,pay\na,bob, jr")).message).toContain(
      "Line 2 of d.jsonl has a cell without a name",
    );
    expect((await errorOf("Hello\nThanks, Ann\nBye")).message).toContain(
      "Line 3 of d.jsonl has a single cell",
    );
  });

  test.each([
    ['to,subject\nann,"Big" sale\nbob,Hi', "Line 2 of d.jsonl has a quote"],
    ['to,subject\nann,Hi\nbob,"open\ncyd,Yo', "Line 3 of d.jsonl has a quote"],
    ["to,to\nann,bob", "Line 1 of d.jsonl has two columns named to"],
    ["Value,value\na,b", "Line 1 of d.jsonl has two columns named value"],
    ["| a | b |\n|---|---|\n| 1 | 2 |\n\n| c | d |\n|:--|--:|\n", "Line 5 of d.jsonl begins another table"],
    ["Payments,May\nid,value\nx,5\n", "Line 2 of d.jsonl looks like a second header"],
    ["By,Ann\nDate,May\n\nid,value\nx,5\n", "Line 4 of d.jsonl looks like a second header"],
    ["By, Ann\nMonday, May\nid,value\nx,5\n", "Line 3 of d.jsonl looks like a second header"],
    ["ID,Export-77\nid,value\nx,5\n", "Line 2 of d.jsonl looks like a second header"],
    ["to,subject\nann,1\nto,subject\nbob,2\n", "Line 3 of d.jsonl repeats the header"],
    ['name, city, zip\nann, "Paris, TX"\n', "Line 2 of d.jsonl has a space before a quoted cell"],
  ])("a table that would be misread is refused: %j", async (text, message) => {
    expect((await errorOf(text)).message).toContain(message);
  });

  test("a title of several lines is reported, because it may be a plain list", async () => {
    const [first] = await decisionsOf("fix login\nwrite docs\nrename a, b\nship it, then rest");
    expect(first?.note).toContain("above the header in line 3 are skipped");
  });

  test("a title with a comma is skipped above id and value, and reported above other columns", async () => {
    expect(await decisionsOf("Payments, all\nID,Value\nd-1, 5")).toEqual(
      await decisionsOf("Payments\nID,Value\nd-1, 5"),
    );
    const noteOf = async (text: string) => (await decisionsOf(text))[0]?.note;
    expect(await noteOf("Payments, all\nto,cents\nbob,5")).toContain("Line 1 is read as the header");
    expect(await noteOf("fix login\nrename a, b\nship it, then rest")).toContain("in line 2 are skipped");
    expect(await noteOf("By,Ann\nid,to\nx,bob")).toContain("Line 1 is read as the header");
    expect(await noteOf("By,Ann\n\nto,cents\nbob,5")).toContain("Line 1 is read as the header");
    expect(await noteOf("| field | type |\n|---|---|\n| id | text |")).toBeUndefined();
    expect(await decisionsOf("Payments, May\n------\nid,value\np1,5")).toMatchObject([
      { id: "p1", value: 5 },
    ]);
    expect(await noteOf("name,state\nbob,ID")).toBeUndefined();
    expect(await noteOf("id,value\n\np9,5")).toBeUndefined();
    expect(await noteOf("to, cents\nbob, 5")).toBeUndefined();
    expect(await noteOf("Payments\nto,cents\nbob,5")).toBeUndefined();
  });

  test.each([
    ["Payments,May\nto,cents\nbob,5", "Line 1 is read as the header"],
    ["Payments;May;all\nto;cents;why\nbob;-5,50;rent", "Line 1 is read as the header"],
    ["Payments, May\nto, city\nbob, Rome", "Line 1 is read as the header"],
    ["rename a, b\nship it, then rest", "With --text"],
    ["name\nSmith,John\nDoe,Jane", "in line 2 are skipped"],
    ["Tasks\r\n\r\nfix a,b\r\nship,rest", "in line 3 are skipped"],
  ])("a header that may be a title or a line of a list is reported: %j", async (text, note) => {
    await decisionsOf(text);
    expect((await readDecisions(join(folder, "d.jsonl"))).note).toContain(note);
  });

  test.each([
    "to,city\nbob,Rome\nann,Oslo",
    "to,cents\nbob,\nann,5",
    "key,value\na,x\nb,5",
    "commit,author\na3f9c1,ann\n7be210,bob",
    "host,role\nlocalhost,a\n10.0.0.2,b",
    "name, amount\nAnn, $5",
    "Cities\nid,city\nbob,Rome",
    "id, city\nbob, Rome",
    "Cities\n\n| to | city |\n|---|---|\n| bob | Rome |",
  ])("a likely header is not reported: %j", async (text) => {
    expect((await decisionsOf(text)).filter(({ note }) => note !== undefined)).toEqual([]);
  });

  test("an id that the group would refuse is found before anything is proposed", async () => {
    expect((await errorOf("id,value\nann,1\n@bob,2")).message).toMatch(/^Line 3 .*starts with "@"/);
  });

  test("with text, each line is a text", async () => {
    expect(await decisionsOf("ann\r\n\r\n1.10\n{\n", true)).toEqual([
      { line: 1, id: undefined, value: "ann" },
      { line: 3, id: undefined, value: "1.10" },
      { line: 4, id: undefined, value: "{" },
    ]);
  });

  test("a byte order mark is ignored; UTF-16 of Windows is read, and other text refused", async () => {
    const values = [
      { line: 1, value: 1 },
      { line: 2, value: "ä" },
    ];
    expect(await decisionsOf('\uFEFF1\n"ä"')).toMatchObject(values);
    expect(await decisionsOf(Buffer.from('\uFEFF1\r\n"ä"\r\n', "utf16le"))).toMatchObject(values);
    expect((await errorOf(Buffer.from('"ä"', "latin1"))).message).toBe("d.jsonl is not UTF-8 text.");
    expect((await errorOf(Buffer.from('"ä"').subarray(0, 2))).message).toBe("d.jsonl is not UTF-8 text.");
  });
});

describe("on disk", () => {
  test("a long table is read in parts, also where quoted cells span them", async () => {
    const values = Array.from(
      { length: 400 },
      (_, row) => `a${',"x"\n\n'.repeat(row === 200 ? 40_000 : row)}z`,
    );
    const rows = values.map((value, row) => `r${row},"${value.replaceAll('"', '""')}"\n`);
    const text = `Title\nid,value\n${rows.join("\n")}last,1`;
    const decisions = await decisionsOf(text);
    expect(decisions.map(({ value }) => value)).toEqual([...values, 1]);
    const fromLine = text.split("\n").length;
    expect([...(await readDecisions(join(folder, "d.jsonl"), { fromLine }))]).toEqual([
      { line: fromLine, id: "last", value: 1 },
    ]);
  });

  test("a line that does not end is refused", async () => {
    const path = join(folder, "huge.jsonl");
    writeFileSync(path, "");
    // Sparse, so it takes no disk space.
    truncateSync(path, 300 * 1024 * 1024);
    await expect(readDecisions(path)).rejects.toMatchObject({ code: "TOO_LARGE" });
  });

  test("a stream is refused as soon as it is too long", async () => {
    let pieces = 0;
    const piece = new Uint8Array(32 * 1024 * 1024).fill(0x20);
    async function* endless(): AsyncGenerator<Uint8Array> {
      for (;;) {
        pieces += 1;
        yield piece;
      }
    }
    await expect(wholeStream(endless(), "stdin")).rejects.toMatchObject({ code: "TOO_LARGE" });
    expect(pieces).toBeLessThan(12);
  });

  test.each(["1\nx\n", "1\n"])(
    "a file that changes to %j after the check gives an unknown outcome",
    async (text) => {
      const path = join(folder, "d.jsonl");
      writeFileSync(path, "1\n2\n");
      const decisions = await readDecisions(path);
      writeFileSync(path, text);
      expect(() => [...decisions]).toThrow(expect.objectContaining({ outcome: "unknown" }) as Error);
    },
  );

  test("a folder is refused, and the error names it", async () => {
    await expect(readDecisions(folder)).rejects.toMatchObject({ code: "EISDIR", path: folder });
  });

  test("a missing file is reported", async () => {
    await expect(readDecisions(join(folder, "none.jsonl"))).rejects.toMatchObject({ code: "ENOENT" });
  });
});

test.each([";", "\t"])("a comma in a column's name does not win over %j", async (delimiter) => {
  const [row] = await decisionsOf("name;price, net\nx;1,5\n".replaceAll(";", delimiter));
  expect(row?.value).toEqual({ name: "x", "price, net": "1,5" });
});

test.each([
  "id | value\n--- | ---\na | x\\|y\n",
  "id | value\n:-: | -\na | x\\|y\n",
  "Here they are, as asked:\n\n| id | value |\n|---|---|\n| a | x\\|y |\n",
])("the Markdown table %j has one decision", async (content) => {
  expect(await decisionsOf(content)).toMatchObject([{ id: "a", value: "x|y" }]);
});

test.each([
  ["a,b,c\n-,-,-\nx,y,z\n", 2],
  ["a\tb\n----\t---\nx\ty\n", 1],
  ["a,b\n---,\nx,y\n", 2],
  ["Payments, all,,\nid,value,note\nx,1,n\n", 1],
  ["| a | b |\n|---|---||\n| x | y |\n", 1],
  ["| a | b |\n|---|---|\n| id | value |\n| --- | |\n", 2],
])("the table %j has %i decisions", async (content, count) => {
  expect(await decisionsOf(content)).toHaveLength(count);
});

test("the rule and the padding of a Markdown table are not decided", async () => {
  expect(await decisionsOf("| id | value |\n|:---| --- |\n| a  | x     |\n| - | - |\n")).toEqual([
    { line: 3, id: "a", value: "x" },
    { line: 4, id: "-", value: "-" },
  ]);
});
