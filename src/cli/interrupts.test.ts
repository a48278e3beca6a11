/** Commands such as `backup --every` wait again and again with one signal, so a wait must leave nothing on it. */
import { getEventListeners } from "node:events";
import { expect, test } from "vitest";
import { unlessInterrupted } from "./interrupts.ts";

test("work that ends leaves no listener, and work that hangs is abandoned", async () => {
  const ctrlC = new AbortController();
  expect(await unlessInterrupted(ctrlC.signal, Promise.resolve(1))).toBe(1);
  await expect(unlessInterrupted(ctrlC.signal, Promise.reject(new Error("down")))).rejects.toThrow("down");
  expect(getEventListeners(ctrlC.signal, "abort")).toEqual([]);
  const hanging = unlessInterrupted(ctrlC.signal, new Promise(() => {}));
  ctrlC.abort();
  await expect(hanging).rejects.toThrow("Interrupted");
});
