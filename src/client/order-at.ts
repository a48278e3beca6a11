/** Forwards an order to the leader, over a client connection. */
import type { GroupName } from "../core/ids.ts";
import type { Order } from "../driver/orders.ts";
import type { ClientPool } from "./client-pool.ts";
import type { OrderOutcome } from "../net/gateway.ts";

/**
 * `there`: a pool that starts at the leader, closed afterwards. Calls `done` once, asynchronously; with `lost` if no answer
 * comes.
 */
export function orderAt(
  there: ClientPool,
  group: GroupName,
  order: Order,
  done: (result: OrderOutcome) => void,
): void {
  there.open().then(
    () => {
      // If the leader dies now, the gateway would look for it for ever, and might deliver the order much later.
      there.watch(there.targets()[0]!, { opened: () => {}, lost: () => there.close() });
      there.gateway(group).order(order, (result) => {
        there.close();
        done(result);
      });
    },
    () => done({ kind: "lost" }),
  );
}
