/** Goal: the faults of a PBFT group are those that its story tells. Method: we compare the group with each note. */
import { expect, it, vi } from "vitest";
import type { AgentId } from "../../core/ids.ts";
import { ByzantineGroup } from "./group.ts";
import type { GroupMessage } from "./member.ts";
import { calm, storm } from "./storm.ts";

it("lets a member hear the votes that only it should hear, also if it is not the first to", () => {
  const areDeaf: boolean[] = [];
  for (let seed = 1; areDeaf.length < 20; seed++) {
    expect(seed, "no story tells of this fault").toBeLessThan(10_000);
    // The members never start: only the faults matter here.
    const group = new ByzantineGroup({ seed, members: 4 });
    vi.spyOn(group, "note").mockImplementation((what) => {
      const [, id, kind] = /^only (\w+) hears each (\w+)/.exec(what) ?? [];
      if (id === undefined) return;
      const isDeaf = (): boolean => group.deaf.get(id as AgentId)?.has(kind as GroupMessage["kind"]) ?? false;
      group.events.after(0, () => areDeaf.push(isDeaf()));
    });
    storm(group, 20);
  }
  expect(areDeaf).not.toContain(true);
});

it("ends a fault of several steps at the calm, because a late change of the primary could free a stuck group", () => {
  let interrupted = 0;
  for (let seed = 1; interrupted < 20; seed++) {
    expect(seed, "no story tells of this fault").toBeLessThan(10_000);
    const group = new ByzantineGroup({ seed, members: 4 });
    for (const member of group.members) vi.spyOn(member, "start").mockReturnValue();
    storm(group, 20);
    if (/ only | is gone/.test(group.story.at(-1) ?? "")) interrupted += 1;
    calm(group);
    const steps = [vi.spyOn(group, "note"), ...group.members.map((member) => vi.spyOn(member, "resign"))];
    group.run(60_000_000);
    expect(steps.flatMap((step): unknown[] => step.mock.calls)).toEqual([]);
  }
});
