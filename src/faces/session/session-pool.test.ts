/** Goal: a burst of handles opens few sessions, and none of them waits for ever. Method: sessions over gateways that the test drives. */
import { expect, test } from "vitest";
import type { SessionClient } from "./session-client.ts";
import { openingMax, SessionPool } from "./session-pool.ts";
import { run, world, type World } from "./test-session.ts";

test.each<[string, (opener: World) => void]>([
  ["has its session", ({ gateway }) => gateway.deliver()],
  ["is closed", ({ session }) => session.close()],
  ["times out", ({ clock }) => clock.advance(20)],
])("one handle too many waits until another one %s", (_, end) => {
  const pool = new SessionPool<SessionClient>();
  const handles = Array.from({ length: openingMax + 1 }, () => world({ pool }));
  for (const it of handles) {
    run(it, "write", { timeoutMs: 10 }).catch(() => {});
    it.clock.tick();
  }
  const [first, last] = [handles[0]!, handles.at(-1)!];
  expect(last.gateway.proposals).toBe(0);
  end(first);
  first.clock.tick();
  expect(last.gateway.proposals).toBe(1);
});
