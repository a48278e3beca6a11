// Who is there, and how loaded: a fleet of agents that gossip, without a leader. All of them in this process; elsewhere it is
// `agent.group("load", { mechanism: "gossip" })`, on agents that each know one seed address.
import { counters, createConsensus } from "quorate";

const others = Array.from({ length: 49 }, (_, at) => `agent_${at + 2}`);
const names = ["agent_1", ...others];
const fleet = createConsensus("gossip", "agent_1", others, { state: { served: counters() } });

// Everybody tells its load for as long as it runs, and counts what it has served.
await Promise.all(
  names.map(async (name, at) => {
    const agent = fleet.peer(name);
    await agent.setValue(`load/${name}`, at / 50, { seenBy: "all", endsWithAgent: true });
    await agent.state.served.add("requests", at, { seenBy: "all" });
  }),
);

// Any of them can say who is free.
const loads = await fleet.peer("agent_25").listValues({ prefix: "load/" });
const [free] = loads.toSorted((a, b) => Number(a.value) - Number(b.value));
console.log(`${free?.key} is the least of ${fleet.status().members.length}`); // load/agent_1 is the least of 50
console.log(`${await fleet.peer("agent_50").state.served.get("requests")} requests served`); // 1225 requests served
