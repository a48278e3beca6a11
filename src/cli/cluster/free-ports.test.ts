/** An agent keeps its port across restarts, so the system must not use that port for an outgoing connection meanwhile. */
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { expect, onTestFinished, test, vi } from "vitest";
import { freeAddresses, portsToChoose } from "./free-ports.ts";

test("ports for outgoing connections are not chosen, if there are others", () => {
  const [linux, macOs, freeBsd] = [
    portsToChoose({ first: 32_768, last: 60_999 }),
    portsToChoose({ first: 49_152, last: 65_535 }),
    portsToChoose({ first: 10_000, last: 65_535 }),
  ];
  expect([linux[0], linux.at(-1), linux.length]).toEqual([10_000, 19_999, 10_000]);
  expect(macOs).toEqual(linux);
  expect([freeBsd[0], freeBsd.at(-1)]).toEqual([1024, 9999]);
  expect(portsToChoose({ first: 15_000, last: 65_535 }).at(-1)).toBe(14_999);
  expect(portsToChoose({ first: 1024, last: 65_535 })).toEqual([]);
});

test("the range that the system reports is avoided, and no port is chosen twice", async () => {
  const range = vi.spyOn(fs, "readFileSync").mockReturnValueOnce("1024\t19969\n");
  syncBuiltinESMExports();
  onTestFinished(() => {
    range.mockRestore();
    syncBuiltinESMExports();
  });
  const ports = (await freeAddresses(20)).map((address) => Number(address.split(":")[1]));
  expect(new Set(ports).size).toBe(20);
  expect(Math.min(...ports)).toBeGreaterThan(19_969);
});
