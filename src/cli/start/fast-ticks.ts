/**
 * Keeps `process.nextTick` fast. Node makes an object with computed keys for each tick. If full collections find none of these alive, V8
 * drops their hidden class, and from then on builds each in its slow runtime: 540 ns a tick instead of 80 on Node 20. An HTTP request
 * takes about ten ticks, so we keep one such object for good.
 */
import { executionAsyncResource } from "node:async_hooks";

export function keepTicksFast(): void {
  process.nextTick(() => {
    Object.defineProperty(process, Symbol("a tick"), { value: executionAsyncResource() });
  });
}
