/** Goal: an id tells founders that differ from the first one, and refuses nobody else. */
import { expect, test } from "vitest";
import { agentId } from "../core/ids.ts";
import { type Founding, foundingText } from "./cluster-file.ts";
import {
  isOfAnotherFounding,
  newClusterId,
  newClusterIdFor,
  shortIdOf,
  startOf,
  unreachedIndexOf,
} from "./cluster-id.ts";

function agents(...ids: readonly string[]): Founding["agents"] {
  return ids.map((id, at) => ({ id: agentId(id), address: `127.0.0.1:${7400 + at}` }));
}

const three = { agents: agents("a", "b", "c") };
const monday = Uint8Array.of(1);

test.each<[string, Founding, Uint8Array | undefined, boolean]>([
  ["another order and other addresses", { agents: agents("c", "a", "b") }, monday, false],
  ["the defaults spelt out", { ...three, mechanism: "raft" }, monday, false],
  ["an agent less", { agents: agents("a", "b") }, monday, true],
  ["another name", { agents: agents("a", "b", "d") }, monday, true],
  ["another mechanism", { ...three, mechanism: "paxos" }, monday, true],
  ["another backup", three, Uint8Array.of(2), true],
  ["no backup", three, undefined, true],
])("a founder with %s", (_, founding, digest, isRefused) => {
  const cluster = newClusterIdFor(foundingText(three, monday));
  expect(isOfAnotherFounding(cluster, foundingText(founding, digest))).toBe(isRefused);
});

test("quorums count by their sizes, however they are given", () => {
  const text = (sizes: object): string => foundingText({ ...three, mechanism: "paxos", ...sizes });
  expect(text({ replicationQuorum: 2 })).toBe(text({}));
  expect(text({ replicationQuorum: 1 })).toBe(text({ electionQuorum: 3 }));
  expect(text({ replicationQuorum: 1 })).not.toBe(text({}));
});

test("other ids fit every founding", () => {
  for (const id of [newClusterId(), newClusterId(undefined, true), new Uint8Array(16).fill(0xff)])
    expect(isOfAnotherFounding(id, foundingText(three))).toBe(false);
});

test("the checksum stays the same in all versions, and leaves the id's time alone", () => {
  const before = unreachedIndexOf(newClusterId());
  const cluster = newClusterIdFor(foundingText(three, monday));
  expect(Buffer.from(cluster).toString("hex").slice(-6)).toBe("6149a4");
  expect(unreachedIndexOf(cluster)).toBeGreaterThanOrEqual(before);
  expect(unreachedIndexOf(cluster)).toBeLessThanOrEqual(Date.now() * 1000);
  expect(startOf(cluster)).toBe(0);
});

test("clusters with the same founding differ in their short ids, which name their backups", () => {
  const shortIds = new Set(Array.from({ length: 1000 }, () => shortIdOf(newClusterIdFor("the same"))));
  // More than one random byte could give.
  expect(shortIds.size).toBeGreaterThan(900);
  const plain = newClusterId();
  expect(shortIdOf(plain)).toBe(Buffer.from(plain).toString("hex").slice(-8));
});
