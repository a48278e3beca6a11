// A replicated map: compare and set, so that two writers can't overwrite each other unseen, and a watch.
import { createConsensus, map } from "quorate";

const state = { budget: map() };
const planner = createConsensus("raft", "planner", ["buyer", "auditor"], { state });
const buyer = planner.peer("buyer");

const changes = planner.peer("auditor").state.budget.watch("team/");

const version = await planner.state.budget.put("team/research", 1000);
console.log(await planner.state.budget.cas("team/research", version, 800)); // swapped
console.log(await buyer.state.budget.cas("team/research", version, 500)); // conflict: says what is there
await buyer.state.budget.put("team/sales", 300);
console.log(await buyer.state.budget.range({ prefix: "team/" }));
const research = await buyer.state.budget.get("team/research");
const sales = await buyer.state.budget.get("team/sales");
// Both keys change, or neither. Compare every key that you have read, or you may overwrite a newer value.
const merge = {
  compare: { "team/research": research?.version ?? 0, "team/sales": sales?.version ?? 0 },
  put: { "team/research": Number(research?.value) + Number(sales?.value) },
  delete: ["team/sales"],
};
console.log(await buyer.state.budget.transact(merge)); // done

let seen = 0;
for await (const { index, key, value } of changes) {
  console.log(`index ${index}: ${key} is ${value === undefined ? "gone" : JSON.stringify(value)}`);
  seen += 1;
  if (seen === 5) break;
}
