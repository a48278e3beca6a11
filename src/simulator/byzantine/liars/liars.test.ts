/** Goal: lies get as far as the core that has to reject them. Method: we ask a liar for its lies, and look at them. */
import { expect, it } from "vitest";
import { emptyBytes } from "../../../core/bytes.ts";
import type { Term } from "../../../core/ids.ts";
import { ByzantineGroup } from "../group.ts";
import { Collusion, LiarTools } from "./liar-tools.ts";
import { otherBatch } from "./mutations.ts";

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
