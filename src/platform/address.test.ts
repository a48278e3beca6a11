/** Goal: addresses are parsed as people write them, and an agent without keys stays on its machine. */
import { describe, expect, test } from "vitest";
import { complaint, failure } from "../../test/support/runtime.ts";
import { formatAddress, isWithinReach, parseAddress, requireReach } from "./address.ts";

describe("addresses", () => {
  test.each([
    ["127.0.0.1:7400", "127.0.0.1", 7400],
    ["localhost:1", "localhost", 1],
    ["[::1]:65535", "::1", 65_535],
    ["example.org:80", "example.org", 80],
  ])("%s is read and written back", (text, host, port) => {
    expect(parseAddress(text)).toEqual({ host, port });
    expect(formatAddress(parseAddress(text))).toBe(text);
  });

  test.each([
    ["http://127.0.0.1:7400", "127.0.0.1:7400"],
    ["https://example.org:80/", "example.org:80"],
    ["http://[::1]:7400", "[::1]:7400"],
  ])("the URL %s is read, too", (url, address) => {
    expect(formatAddress(parseAddress(url))).toBe(address);
  });

  test.each([
    "",
    "http://127.0.0.1",
    "http://127.0.0.1:7400/v1",
    "7400",
    "a b:1",
    "127.0.0.1",
    "127.0.0.1:99999",
    ":7400",
    "::1:7400",
    "[nonsense]:1",
    "a:b",
  ])("%j is refused, and the message says how to write one", async (text) => {
    const error = await failure(() => parseAddress(text));
    expect(error.code).toBe("BAD_OPTION");
    expect(error.hint).toContain("127.0.0.1:7400");
  });

  test("an address beyond this machine needs keys", async () => {
    for (const address of ["127.0.0.1:1", "127.9.9.9:1", "[::1]:1", "localhost:1"]) {
      expect(isWithinReach(parseAddress(address), undefined)).toBe(true);
    }
    for (const address of ["0.0.0.0:1", "10.0.0.1:1", "[::]:1", "example.org:1", "127.evil.org:1"]) {
      const at = parseAddress(address);
      expect(isWithinReach(at, {})).toBe(true);
      const told = await complaint(() => requireReach(at, undefined, "listen address"));
      expect(told).toMatch(/^DENIED: .* `quorate keys`.* 127\.0\.0\.1/);
    }
  });
});
