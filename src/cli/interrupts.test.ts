/** Commands such as `backup --every` wait again and again with one signal, so a wait must leave nothing on it. */
import { getEventListeners } from "node:events";
import { expect, onTestFinished, test, vi } from "vitest";
import { unlessInterrupted, whenUnread } from "./interrupts.ts";

test("work that ends leaves no listener, and work that hangs is abandoned", async () => {
  const ctrlC = new AbortController();
  expect(await unlessInterrupted(ctrlC.signal, Promise.resolve(1))).toBe(1);
  await expect(unlessInterrupted(ctrlC.signal, Promise.reject(new Error("down")))).rejects.toThrow("down");
  expect(getEventListeners(ctrlC.signal, "abort")).toEqual([]);
  const hanging = unlessInterrupted(ctrlC.signal, new Promise(() => {}));
  ctrlC.abort();
  await expect(hanging).rejects.toThrow("Interrupted");
});

test("only a reader that has stopped counts as such, not one that is slow or has read all", () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const handle = { writeQueueSize: 0 };
  const output = { writableLength: 0, _handle: handle };
  const stopped = vi.fn<() => void>();
  whenUnread(output, stopped);
  vi.advanceTimersByTime(10_000);
  output.writableLength = 9000;
  for (let left = 9000; left > 0; left -= 1000) {
    handle.writeQueueSize = left;
    vi.advanceTimersByTime(2000);
  }
  expect(stopped).not.toHaveBeenCalled();
  vi.advanceTimersByTime(2000);
  expect(stopped).toHaveBeenCalledOnce();
});
