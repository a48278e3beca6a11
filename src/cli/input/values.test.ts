import { InvalidArgumentError } from "commander";
import { describe, expect, test } from "vitest";

import { timeIn, timeMs, timeUpTo, wholeNumber } from "../options.ts";
import { shownText, textFromValue, valueFromText } from "./values.ts";

describe("values", () => {
  test("JSON is parsed, and everything else is text", () => {
    expect(valueFromText("7")).toEqual({ value: 7 });
    expect(valueFromText('{"a":[1,null], "b": 1.10}')).toEqual({ value: { a: [1, null], b: 1.1 } });
    expect(valueFromText('"1.10"')).toEqual({ value: "1.10" });
    for (const text of ["v42", "007", "[draft] 1, 2", ""])
      expect(valueFromText(text)).toEqual({ value: text });
  });

  test("a number that would print differently is kept as text, with a note", () => {
    for (const text of ["1.10", "1.0", "-0", "4e10", "1234e56", "1000000000000000000000"]) {
      const { value, note } = valueFromText(text);
      expect(value).toBe(text);
      expect(note).toContain(`${text} is kept as a text`);
    }
    for (const text of ["-5", "0.1", "1e+21", "9007199254740992", "100000000000000000000"]) {
      expect(valueFromText(text)).toEqual({ value: Number(text) });
    }
  });

  test("a number may have the 17 digits that some programs print", () => {
    expect(valueFromText('{"a":0.10000000000000001}')).toEqual({ value: { a: 0.1 } });
    expect(valueFromText("0.10000000000000001").value).toBe("0.10000000000000001");
    // A double holds this id exactly, but prints it as 76561197960287940.
    expect(() => valueFromText('{"id":76561197960287936}')).toThrow("too large or too precise");
  });

  test("a number that would lose precision is refused, also within JSON", () => {
    const numbers = ["1234567890123456789", "9007199254740993", "0.12345678901234567890", "1e999", "1e-999"];
    for (const number of numbers) {
      for (const text of [number, ` ${number}`, `{"a":["\\"",{"b":${number}}]}`]) {
        expect(() => valueFromText(text)).toThrow(`${number} is too large or too precise`);
      }
      expect(valueFromText(`{"a":"${number} \\" ${number}"}`).note).toBeUndefined();
    }
  });

  test("what looks like broken JSON is kept as a text, and a note says what is wrong", () => {
    const faults = {
      "{'a': 1}": "a single quote",
      '{"a": 1,}': "a comma too many",
      '{"a": 1} // one': "a comment",
      "{a:1}": "the word a without quotes",
      '{"a": None}': "the word None",
      "{“a”: 1}": "a curly quote",
      '{"a: 1}': "a quote that does not end",
    };
    for (const [text, fault] of Object.entries(faults)) {
      const { value, note } = valueFromText(text);
      expect(value).toBe(text);
      expect(note).toContain(`it is not JSON: it has ${fault}`);
    }
  });

  test("texts are printed without quotes, so that a script can use them", () => {
    expect(textFromValue("v42")).toBe("v42");
    expect(textFromValue({ a: 1 })).toBe('{"a":1}');
    expect(textFromValue(null)).toBe("null");
  });
});

describe("texts in a line for people", () => {
  test("are quoted if they are empty or have control characters", () => {
    expect(shownText("v42")).toBe("v42");
    expect(shownText("two words, ä")).toBe("two words, ä");
    expect(shownText("")).toBe('""');
    expect(shownText("a\nb")).toBe('"a\\nb"');
    expect(shownText("\u001B[31mred")).toBe('"\\u001b[31mred"');
    expect(shownText("\u009B31m\u007F\u2028")).toBe('"\\u009b31m\\u007f\\u2028"');
    expect(shownText({ a: "\u009B" })).toBe('{"a":"\\u009b"}');
  });
});

describe("options", () => {
  test("times need a unit, since a bare number is ambiguous", () => {
    expect(["250ms", "1.5s", "2min"].map((text) => timeMs(text))).toEqual([250, 1500, 120_000]);
    expect(["10 s", "1m", "1.5h", "1d"].map(timeMs)).toEqual([10_000, 60_000, 5_400_000, 86_400_000]);
    for (const text of ["3", "0s", "-1s", "5  s", "h", "toString", "soon", "99999min"]) {
      expect(() => timeMs(text)).toThrow(InvalidArgumentError);
    }
  });

  test("some times may be longer than a day, or numbers of the option's unit", () => {
    expect(timeUpTo("30d")("30d")).toBe(2_592_000_000);
    expect(() => timeUpTo("30d")("31d")).toThrow("from 1ms to 30d");
    expect(["90", "90d", "36h"].map(timeIn("d", 3650))).toEqual([90, 90, 1.5]);
    for (const text of ["0", "-1", "3651d", "soon"])
      expect(() => timeIn("d", 3650)(text)).toThrow(InvalidArgumentError);
  });

  test("whole numbers stay within their bounds", () => {
    const agents = wholeNumber(1, 7);
    expect(agents("4")).toBe(4);
    for (const text of ["0", "8", "4.5", "four", "", "1e1"]) {
      expect(() => agents(text)).toThrow(InvalidArgumentError);
    }
  });
});
