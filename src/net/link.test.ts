/** Goal: a restarted agent is found soon, and removed ones cost the others little. Method: we count the dials of a link while no peer answers. */
import { expect, onTestFinished, test, vi } from "vitest";
import { testCluster } from "../../test/support/fake-agent.ts";
import { temporaryFolder } from "../../test/support/runtime.ts";
import { notDone } from "../core/errors.ts";
import { agentId, groupName, logIndex } from "../core/ids.ts";
import { membersOf } from "../core/members.ts";
import { PeerKeys } from "../files/peer-keys.ts";
import { parseAddress } from "../platform/address.ts";
import { silentLogger } from "../platform/logger.ts";
import type { Connection } from "./connection.ts";
import { Link } from "./link.ts";
import { TcpNetwork } from "./tcp-network.ts";

const ignore = (): void => {};

test("a removed member is dialled rarely, until a group needs it again", () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const [self, peer] = [agentId("a"), agentId("b")];
  const keys = new PeerKeys(temporaryFolder(), {
    schedule: ignore,
    failed: ignore,
    revoked: ignore,
    refused: ignore,
  });
  const network = new TcpNetwork({
    self,
    cluster: testCluster,
    peers: new Map(),
    logger: silentLogger,
    keys,
  });
  let dials = 0;
  const link = new Link(network, peer, parseAddress("127.0.0.1:7400"), ({ hello, failed }) => {
    if (hello.role === "control") dials += 1;
    failed(notDone("CANNOT_CONNECT", "Nothing listens.", ""));
    return {} as Connection;
  });
  const dialsIn = (seconds: number): number => {
    dials = 0;
    vi.advanceTimersByTime(seconds * 1000);
    return dials;
  };
  link.start();
  // A peer that we have never seen as a member may be the leader of a group that we join.
  expect(dialsIn(300)).toBeGreaterThanOrEqual(300);
  keys.decided(groupName("main"), logIndex(1), membersOf([self, peer]));
  keys.decided(groupName("main"), logIndex(2), membersOf([self]));
  expect(dialsIn(30)).toBeOneOf([1, 2]);
  link.drop("bulk");
  expect(dialsIn(30)).toBeGreaterThanOrEqual(30);
  dialsIn(100);
  expect(dialsIn(30)).toBeOneOf([1, 2]);
  keys.decided(groupName("main"), logIndex(3), membersOf([self, peer]));
  expect(dialsIn(30)).toBeGreaterThanOrEqual(30);
});

test("a peer is dialled often while it may be restarting, and less often later", () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const network = new TcpNetwork({
    self: agentId("a"),
    cluster: testCluster,
    peers: new Map(),
    logger: silentLogger,
  });
  const times: number[] = [];
  new Link(network, agentId("b"), parseAddress("127.0.0.1:7400"), ({ hello, failed }) => {
    if (hello.role === "control") times.push(Date.now());
    failed(notDone("CANNOT_CONNECT", "Nothing listens.", ""));
    return {} as Connection;
  }).start();
  const delaysMs = (): number[] => times.slice(1).map((time, index) => time - times[index]!);
  vi.advanceTimersByTime(1300);
  expect(Math.max(...delaysMs())).toBeLessThanOrEqual(100);
  vi.advanceTimersByTime(10_000);
  expect(delaysMs().at(-1)).toBeGreaterThanOrEqual(500);
});
