/** Goal: watchers can't tell that news was kept in binary. Method: we compare what they read with the JSON that older clients expect. */
import { expect, it } from "vitest";
import { decodeText, limits, type MachineChange } from "../core/index.ts";
import { leaseParts, leaseTopic } from "./leases.ts";
import { decodeMapChange, encodeMapFilter } from "./map-record.ts";
import { type TableCommand, TableMachine } from "./table.ts";

const time = 1_767_225_600_000;
const say: TableCommand = (table) => {
  table.notify("said", { word: "hello" });
  return null;
};

function leases() {
  const machine = new TableMachine({ ...leaseParts, commands: { ...leaseParts.commands, say } });
  let index = 0;
  return {
    call: (proposer: string, command: string, name: string, claim: string): void => {
      const argument = { name, claim, ttlMs: 1000, waitMs: 0, places: 2 };
      machine.apply({ name: command, argument }, { index: ++index, time, proposer, random: () => 0 });
    },
    read: (topic: string): readonly MachineChange[] => {
      const read = machine.changes(encodeMapFilter(topic), 0, 10_000);
      return read.kind === "changes" ? read.changes : [];
    },
  };
}

function shown({ bytes }: MachineChange): readonly string[] {
  const { key, value } = decodeMapChange(bytes);
  return [key, decodeText(value!)];
}

it.each(["ann", 'Zoë "🦊"\n', "x".repeat(200)])("news of %j is read as JSON, beside other news", (name) => {
  const { call, read } = leases();
  call("bob", "acquire", name, "first");
  call(name, "acquire", name, name);
  call("bob", "say", "", "");
  call(name, "release", name, name);
  const news = (kind: string) => [
    leaseTopic(name, name),
    `{"kind":"${kind}","holder":${JSON.stringify(name)},"token":${time + 1},"place":1}`,
  ];
  expect(read("").slice(1).map(shown)).toEqual([news("held"), ["said", '{"word":"hello"}'], news("ended")]);
  expect(read(leaseTopic(name, name)).map(({ index }) => index)).toEqual([2, 4]);
});

it("a reply's limit counts the bytes of the JSON, which may be six times as many", () => {
  const { call, read } = leases();
  for (let count = 0; count < 1000; count++) call("\x01".repeat(255), "acquire", `${count}`, "claim");
  const byteLength = read("").reduce((sum, { bytes }) => sum + bytes.length, 0);
  expect(byteLength).toBeLessThanOrEqual(limits.mapRangeBytesMax);
  expect(byteLength).toBeGreaterThan(limits.mapRangeBytesMax - 2000);
});
