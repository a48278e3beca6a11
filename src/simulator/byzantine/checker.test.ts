/** Goal: the checks of a PBFT group find a stale read. Method: we replace the `read` of a member that lags. */
import { expect, it, vi } from "vitest";
import type { Ticket } from "../../core/ids.ts";
import { ByzantineGroup } from "./group.ts";

it("finds a stale read that a member answers at once", () => {
  const group = new ByzantineGroup({ seed: 1, members: 4 });
  const [first, lagging] = [group.members[0]!, group.members[3]!];
  group.start();
  for (const other of group.names) group.cut(lagging.id, other);
  group.propose(first);
  group.run(100_000);
  vi.spyOn(lagging.core!, "read").mockImplementation((_now, out) => {
    const ticket = 1 as Ticket;
    out.events.push({ kind: "readable", ticket });
    return { kind: "ticket", ticket };
  });
  expect(() => group.read(lagging)).toThrow(/m4 reads at 0/);
});
