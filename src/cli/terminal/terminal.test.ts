import { describe, expect, test } from "vitest";

import { coloured, plain, showsColours } from "./colours.ts";
import { LiveRegion } from "./live-region.ts";
import { byteSize, count, counted, duration } from "../../platform/numbers.ts";
import { progressBar } from "./progress-bar.ts";
import { Printer } from "./printer.ts";
import { tableLines } from "./table.ts";
import { padded, paddedLeft, truncated, visibleLength } from "./width.ts";

/** Emulates a terminal's screen, as far as this program uses it. */
class Screen {
  readonly isTTY = true;
  readonly columns: number;
  readonly lines: string[] = [""];
  cursorHidden = false;

  constructor(columns = 40) {
    this.columns = columns;
  }

  write(text: string): void {
    // oxlint-disable-next-line no-control-regex -- matches escape sequences
    for (const piece of text.match(/\u001B\[\??\d*[A-Za-z]|\n|\r|[^\u001B\n\r]+/g) ?? []) this.#take(piece);
  }

  #take(piece: string): void {
    // oxlint-disable-next-line no-control-regex -- the same
    const up = /^\u001B\[(\d+)A$/.exec(piece);
    if (piece === "\n") this.lines.push("");
    else if (piece === "\u001B[?25l") this.cursorHidden = true;
    else if (piece === "\u001B[?25h") this.cursorHidden = false;
    else if (up !== null) {
      // The program always clears everything below the cursor next, so those rows can go.
      this.lines.length -= Number(up[1]);
      this.lines[this.lines.length - 1] = "";
    } else if (piece !== "\r" && !piece.startsWith("\u001B")) {
      this.lines[this.lines.length - 1] += piece;
    }
  }
}

describe("colours", () => {
  test("they appear only on terminals, and not with NO_COLOR", () => {
    expect(showsColours({ isTTY: true }, {})).toBe(true);
    expect(showsColours({ isTTY: true }, { NO_COLOR: "1" })).toBe(false);
    // An empty NO_COLOR counts as not set: https://no-color.org.
    expect(showsColours({ isTTY: true }, { NO_COLOR: "" })).toBe(true);
    expect(showsColours({ isTTY: true }, { TERM: "dumb" })).toBe(false);
    expect(showsColours({}, {})).toBe(false);
  });

  test("colours do not count for the length", () => {
    const red = coloured("red", "down");
    expect(red).not.toBe("down");
    expect(visibleLength(red)).toBe(4);
    expect(visibleLength(padded(red, 10))).toBe(10);
    expect(plain("red", "down")).toBe("down");
  });
});

describe("widths", () => {
  test("a text that fits stays as it is", () => {
    expect(truncated("agent_1", 7)).toBe("agent_1");
  });

  test("a longer text is cut and marked", () => {
    expect(truncated("agent_1", 5)).toBe("agen…");
    expect(truncated(coloured("bold", "agent_1 leads"), 8)).toBe(`${coloured("bold", "agent_1")}…`);
  });

  test("wide characters take two columns, and combining ones none", () => {
    expect(["日本語", "한글", "🚀go", "cafe\u0301", "✔█…"].map(visibleLength)).toEqual([6, 4, 4, 4, 3]);
    expect(truncated("日本語のキー", 6)).toBe("日本…");
  });

  test("numbers line up on the right", () => {
    expect(paddedLeft("7", 3)).toBe("  7");
  });
});

describe("numbers", () => {
  test("thousands have commas", () => {
    expect([count(0), count(999), count(1000), count(1234567)]).toEqual(["0", "999", "1,000", "1,234,567"]);
    expect([counted(1, "entry", "entries"), counted(1500, "call")]).toEqual(["1 entry", "1,500 calls"]);
  });

  test("times have two or three significant digits", () => {
    expect(
      [0, 0.1234, 3.14159, 42.4, 999, 1234, 12_345, 61_000, 7_260_000, 273_600_000].map((ms) => duration(ms)),
    ).toEqual([
      "0 ms",
      "0.12 ms",
      "3.1 ms",
      "42 ms",
      "999 ms",
      "1.23 s",
      "12.3 s",
      "1 min 1 s",
      "2 h 1 min",
      "3 d 4 h",
    ]);
  });

  test("a value that is rounded up to the next unit or digit is shown like that value", () => {
    for (const edge of [1, 10, 1000, 10_000, 60_000]) expect(duration(edge * 0.9999)).toBe(duration(edge));
    expect([0.994, 9.94, 999.4, 9994, 59_949].map((ms) => duration(ms)).join()).toBe(
      "0.99 ms,9.9 ms,999 ms,9.99 s,59.9 s",
    );
    expect([2 ** 20 - 52, 2 ** 20 - 51, 2 ** 30 - 1].map((bytes) => byteSize(bytes)).join()).toBe(
      "1023.9 KiB,1.0 MiB,1.0 GiB",
    );
  });

  test("sizes use units of 1,024 bytes", () => {
    expect([0, 1023, 1024, 16 * 1024 * 1024, 1536].map((bytes) => byteSize(bytes))).toEqual([
      "0 B",
      "1023 B",
      "1 KiB",
      "16 MiB",
      "1.5 KiB",
    ]);
  });
});

describe("progress", () => {
  test("the bar is empty at the start, half full half-way, and full only at the end", () => {
    expect(progressBar(0, 1000)).toBe("░░░░░░░░░░░░░░░░    0/1000");
    expect(progressBar(500, 1000)).toBe("████████░░░░░░░░  500/1000");
    expect(progressBar(999, 1000)).toBe("███████████████░  999/1000");
    expect(progressBar(1000, 1000)).toBe("████████████████ 1000/1000");
  });

  test("a total of 0 gives a full bar", () => {
    expect(progressBar(0, 0)).toContain("████████████████");
  });
});

describe("tables", () => {
  test("columns are as wide as their widest cell without colours, and lines have no trailing spaces", () => {
    const rows = [
      ["agent_1", "7", "", ""],
      [coloured("red", "b"), "1,003", "", "down"],
    ];
    // Numbers are aligned to the right, and a column without any cell is left out.
    expect(tableLines(["agent", "log", "pid", "note"], rows)).toEqual([
      "agent      log  note",
      "agent_1      7",
      `${coloured("red", "b")}        1,003  down`,
    ]);
    expect(tableLines(["agent", "log"], [])).toEqual([]);
    // More rows than a function takes arguments.
    expect(
      tableLines(
        ["gate"],
        Array.from({ length: 150_000 }, () => ["a"]),
      ),
    ).toHaveLength(150_001);
  });
});

describe("the live region", () => {
  test("it is redrawn in place, below permanent lines", () => {
    const screen = new Screen();
    const region = new LiveRegion(new Printer(screen, {}));
    region.draw(["one", "two"]);
    region.draw(["one", "three"]);
    region.print("something happened");
    expect(screen.lines).toEqual(["something happened", "one", "three", ""]);
    region.draw(["four"]);
    region.finish();
    region.draw(["five"]);
    expect(screen.lines).toEqual(["something happened", "four", "five", ""]);
  });

  test("the cursor is visible at all times, since Ctrl-Z or a kill may come at any", () => {
    const screen = new Screen();
    const region = new LiveRegion(new Printer(screen, {}));
    region.draw(["one"]);
    expect(screen.cursorHidden).toBe(false);
    region.erase();
    expect(screen.cursorHidden).toBe(false);
    expect(screen.lines).toEqual([""]);
    region.draw(["two"]);
    region.finish();
    expect(screen.cursorHidden).toBe(false);
  });

  test("a line wider than the terminal is cut, since a wrapped one could not be erased", () => {
    const screen = new Screen(10);
    const region = new LiveRegion(new Printer(screen, {}));
    region.draw(["0123456789abcdef"]);
    expect(screen.lines).toEqual(["01234567…", ""]);
  });

  test("lines that would scroll off a low terminal are left out", () => {
    const written: string[] = [];
    const screen = { write: (text: string) => written.push(text), isTTY: true, rows: 4 };
    const region = new LiveRegion(new Printer(screen, {}));
    region.draw(["one", "two", "three"]);
    region.draw(["one", "two"]);
    expect(written).toEqual(["one\n…\n", "\u001B[2A\r\u001B[Jone\ntwo\n"]);
  });

  test("what the shell has shown after Ctrl-Z stays, and nothing is drawn in the background", () => {
    const screen = new Screen();
    const job = { stopCount: 0, isInBackground: false };
    const region = new LiveRegion(new Printer(screen, {}), true, job);
    region.draw(["one"]);
    screen.write("$ bg\n");
    Object.assign(job, { stopCount: 1, isInBackground: true });
    region.draw(["two"]);
    region.print("news");
    screen.write("$ fg\n");
    Object.assign(job, { stopCount: 2, isInBackground: false });
    region.draw(["three"]);
    region.draw(["four"]);
    expect(screen.lines).toEqual(["one", "$ bg", "news", "$ fg", "four", ""]);
  });

  test("without a terminal nothing is redrawn, and lines are plain", () => {
    const written: string[] = [];
    const region = new LiveRegion(new Printer({ write: (text) => written.push(text) }, {}));
    region.draw(["one"]);
    region.print("line");
    region.finish();
    expect(written).toEqual(["line\n"]);
  });
});

test("a terminal that reports no width still shows live lines", () => {
  const screen = new Screen(0);
  new LiveRegion(new Printer(screen, {})).draw(["agent_1  leader"]);
  expect(screen.lines).toEqual(["agent_1  leader", ""]);
});
