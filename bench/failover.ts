/** The leader is killed or frozen. We measure how long a client that knows all agents waits for its next write. */
import { connect, map } from "../dist/index.js";
import { startQuorate } from "./quorate.ts";

/** A frozen process closes no socket, like a machine that hangs or has lost its power. */
export const leaderFaults = { "kill -9": "SIGKILL", frozen: "SIGSTOP" } as const;

/** Milliseconds without an acknowledged write, one number per kill. */
export async function benchFailover(
  parentFolder: string,
  signal: NodeJS.Signals,
  kills: number,
  progress: (done: number, ms: number) => void,
): Promise<number[]> {
  await using cluster = await startQuorate(parentFolder);
  await using host = await connect({ agents: cluster.addresses });
  const group = host.group("main", { mechanism: "raft", state: { map: map<number>() } });
  const gaps: number[] = [];
  await group.ready();
  for (let kill = 0; kill < kills; kill++) {
    const leader = await cluster.whole();
    // This write connects the client to the leader, as a busy client would be.
    await group.state.map.put("probe", kill, { timeoutMs: 20_000 });
    process.kill(cluster.pids[leader]!, signal);
    const killedAt = performance.now();
    await group.state.map.put("probe", kill, { timeoutMs: 20_000 });
    const gap = performance.now() - killedAt;
    gaps.push(gap);
    progress(kill + 1, gap);
    if (signal === "SIGSTOP") process.kill(cluster.pids[leader]!, "SIGCONT");
    else cluster.restart(leader);
  }
  return gaps;
}
