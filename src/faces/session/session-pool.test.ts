/** Goal: a burst of handles opens few sessions, and none of them waits for ever. Method: sessions over gateways that the test drives. */
import { expect, test } from "vitest";
import { entryKind, entrySequence, entrySession } from "../../core/entry.ts";
import { encodeRejection } from "../../state/answers.ts";
import type { SessionClient } from "./session-client.ts";
import { openingMax, SessionPool } from "./session-pool.ts";
import { opened, run, world, type World } from "./test-session.ts";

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

const send = (it: World): void => {
  run(it, "write").catch(() => {});
  it.clock.tick();
};

test.each<[string, string, (owner: World) => void]>([
  ["is idle", "command", () => {}],
  ["waits for an answer", "openSession", (owner) => send(owner)],
  ["has a command to send", "openSession", (owner) => void run(owner, "write")],
  ["holds a lease", "openSession", ({ session }) => (session.isPinned = true)],
  ["was interrupted", "openSession", ({ session }) => session.interrupted()],
  ["has heard nothing for a second", "openSession", ({ clock }) => clock.advance(1001)],
])("if the only handle with a session %s, another begins with %s", async (_, kind, prepare) => {
  const pool = new SessionPool<SessionClient>();
  prepare(await opened({ pool }));
  const other = world({ pool });
  send(other);
  expect(entryKind(other.gateway.inFlight[0]!.commands[0]!, 0)).toBe(kind);
});

test("a closed handle leaves the pool, although its lender comes back on top of it", async () => {
  const pool = new SessionPool<SessionClient>();
  const lender = await opened({ pool });
  const borrower = world({ pool });
  send(borrower);
  const entry = borrower.gateway.inFlight[0]!.commands[0]!;
  borrower.session.answered(entrySession(entry, 0), entrySequence(entry, 0), encodeRejection(9, "No."));
  borrower.session.close();
  expect([pool.take(), pool.take()]).toEqual([lender.session, undefined]);
});
