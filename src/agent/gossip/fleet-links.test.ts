/** Goal: groups hear of every link that gossip ends. Method: a network that never dials, whose link counts as up. */
import { expect, test, vi } from "vitest";
import { agentId } from "../../core/ids.ts";
import { newClusterId } from "../../files/cluster-id.ts";
import type { MemberChange } from "../../gossip/index.ts";
import type { PeerLocator } from "../../net/peer-locator.ts";
import { TcpNetwork } from "../../net/tcp-network.ts";
import { silentLogger } from "../../platform/logger.ts";
import { FleetLinks } from "./fleet-links.ts";

test("R95: if a removed member leaves before its link breaks, the groups hear that it is gone", () => {
  const [self, member] = [agentId("a"), agentId("c")];
  const network = new TcpNetwork({ self, cluster: newClusterId(), peers: new Map(), logger: silentLogger });
  const hint = vi.fn<(peer: string, isThere: boolean) => void>();
  const links = new FleetLinks({
    network,
    locator: { heard: network.add.bind(network) } as PeerLocator,
    thereCount: () => 3,
    sharesGroupWith: () => false,
    isReachable: () => true,
    hint,
  });
  const card = { member, address: "127.0.0.1:7402" };
  links.take([{ change: "joined", card } as MemberChange]);
  vi.spyOn(network, "isUp").mockImplementation((peer) => network.addressOf(peer) !== undefined);
  links.take([{ change: "left", card } as MemberChange]);
  expect(network.peers).toEqual([]);
  expect(hint.mock.calls).toEqual([[member, false]]);
});
