/** A library's own workers at a queue that never runs empty: each task that runs adds another. */
import { type LoadResult, runClosedLoop, type Turn } from "./closed-loop.ts";

export interface Backlog {
  add(text: string): Promise<unknown>;
  /** Resolves once the signal has aborted, and the workers have ended. */
  work(concurrency: number, run: () => void, signal: AbortSignal): Promise<void>;
}

const backlogTasks = 2000;
const filled = new WeakSet<Backlog>();

/** Counts the tasks that run. The result's latencies are the pauses between them. */
export async function runWorkers(backlog: Backlog, text: string, turn: Turn): Promise<LoadResult> {
  if (!filled.has(backlog))
    await Promise.all(Array.from({ length: backlogTasks }, async () => backlog.add(text)));
  filled.add(backlog);
  const stop = new AbortController();
  const adding = new Set<Promise<unknown>>();
  let uncounted = 0;
  let wake = (): void => {};
  const run = (): void => {
    const added: Promise<unknown> = backlog.add(text).then(() => adding.delete(added));
    adding.add(added);
    uncounted += 1;
    wake();
  };
  const call = async (): Promise<void> => {
    if (uncounted === 0) await new Promise<void>((resolve) => (wake = resolve));
    uncounted -= 1;
  };
  const working = backlog.work(turn.callers, run, stop.signal);
  // The first task shows that the workers are connected.
  const counting = call().then(async () => runClosedLoop({ callers: 1, seconds: turn.seconds, call }));
  const [result] = await Promise.all([counting.finally(() => stop.abort()), working]);
  await Promise.all(adding);
  return result;
}
