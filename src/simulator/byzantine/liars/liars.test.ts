/** Goal: lies get as far as the core that has to reject them. Method: we ask a liar for its lies, and look at them. */
import { expect, it } from "vitest";
import { emptyBytes } from "../../../core/bytes.ts";
import { logIndex, type Term } from "../../../core/ids.ts";
import { ByzantineGroup } from "../group.ts";
import { stateOf } from "../member.ts";
import { Collusion, LiarTools } from "./liar-tools.ts";
import { otherBatch } from "./mutations.ts";
import { makeLiar } from "./select-liars.ts";

it("forges a request that can be encoded, even if its victim's numbers are at their limit", () => {
  const group = new ByzantineGroup({ seed: 1, members: 4 });
  const collusion = new Collusion([]);
  const tools = new LiarTools(group, group.names[0]!, collusion);
  const number = Number.MAX_SAFE_INTEGER;
  const request = { proposer: 1, number, commands: emptyBytes, signature: emptyBytes };
  collusion.hear({ kind: "request", request });
  const batch = { view: 1 as Term, time: 0, setsClock: false, requests: [] };
  const requests = Array.from({ length: 50 }, () => otherBatch(batch, tools).requests).flat();
  const forged = requests.filter((each) => each !== request);
  expect(new Set(forged.map((each) => each.number))).toEqual(new Set([number]));
});

it("forges snapshots whose index fits their entries, also in a log that starts far beyond 0", () => {
  const startsBehind = logIndex(1000);
  const group = new ByzantineGroup({ seed: 1, members: 4, startsBehind });
  makeLiar(group, group.names[0]!, new Collusion([]), ["keepsSilent"]);
  const entries = [Uint8Array.of(1), Uint8Array.of(2)];
  const snapshot = { index: logIndex(1002), digest: stateOf(entries), byteLength: 2, anchor: emptyBytes };
  const { forgeSnapshot } = group.liars.get(group.names[0]!)!;
  const forged = Array.from({ length: 50 }, () => forgeSnapshot!({ snapshot, entries }, group.names[1]!));
  const shapes = forged.map((each) => `${each.entries.length} up to ${each.snapshot.index}`);
  expect(new Set(shapes)).toEqual(new Set(["2 up to 1002", "1 up to 1001"]));
});
