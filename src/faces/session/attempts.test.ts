/** Goal: a read waits no longer than the group is without a leader. Method: a fake gateway and a clock that stands still. */
import { expect, test } from "vitest";
import { GroupClient } from "../group-client.ts";
import { checkRead } from "../options.ts";
import { FakeClock } from "../test-clock.ts";
import { FakeGateway } from "../test-gateway.ts";
import { retryDelayMs } from "./retransmitter.ts";

test("a new leader ends the back-off of a refused read, and does not repeat one that is on its way", () => {
  const [gateway, clock] = [new FakeGateway(), new FakeClock()];
  const { questions } = new GroupClient({ gateway, proposer: "ann", clock });
  const question = { machine: "map", bytes: new Uint8Array(), decode: () => 0 };
  for (let count = 0; count < 2; count++) void questions.ask(question, checkRead({}));
  gateway.queries[0]!.done({ kind: "refused", refusal: { kind: "notLeader" } });
  expect(gateway.queries).toHaveLength(2);
  gateway.interrupted();
  expect(gateway.queries).toHaveLength(3);
  clock.advance(retryDelayMs.backOffMax);
  expect(gateway.queries).toHaveLength(3);
});

test("a read that a new leader does not answer in time is a TIMEOUT, though there was none at first", async () => {
  const [gateway, clock] = [new FakeGateway(), new FakeClock()];
  const { questions } = new GroupClient({ gateway, proposer: "ann", clock });
  const question = { machine: "map", bytes: new Uint8Array(), decode: () => 0 };
  const read = questions.ask(question, checkRead({ timeoutMs: 200 }));
  gateway.queries[0]!.done({ kind: "refused", refusal: { kind: "notLeader" } });
  gateway.interrupted();
  clock.advance(250);
  await expect(read).rejects.toHaveProperty("code", "TIMEOUT");
});
