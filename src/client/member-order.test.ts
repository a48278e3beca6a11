/** Goal: a change of members counts as decided only once it is committed. Method: a gateway with a given status, whose leader accepts every order. */
import { expect, test } from "vitest";
import { agentId } from "../core/ids.ts";
import type { Gateway, GroupStatus } from "../net/gateway.ts";
import { MemberOrder, type MemberOrderStep } from "./member-order.ts";

test.each([12, 8])(
  "a change that only a former leader has is not decided until the new log of %i entries is committed",
  async (last) => {
    let status = { term: 1, members: ["a", "b", "c"], learners: ["d"], last: 10, committed: 5 };
    const later = (task: () => void) => (setImmediate(task), () => {});
    const gateway: Pick<Gateway, "status" | "refreshStatus" | "order"> = {
      status: () => status as unknown as GroupStatus,
      refreshStatus: (done) => later(() => done({ kind: "status", status: gateway.status()! })),
      order: (_, done) => later(() => done({ kind: "accepted" })),
    };
    const order = new MemberOrder(gateway as Gateway, { steps: [{ kind: "learner", id: agentId("d") }] });
    const attempt = async () => new Promise<MemberOrderStep>((resolve) => void order.attempt(resolve));
    expect((await attempt()).kind).toBe("again");
    status = { ...status, term: 2, last, committed: last };
    expect((await attempt()).kind).toBe("decided");
  },
);
