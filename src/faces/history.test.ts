/** Goal: the history calls a client unknown only if the group does not know it. Method: a read is aborted during the lookup. */
import { expect, test, vi } from "vitest";
import { History } from "./history.ts";
import { LogHandle } from "./log-face.ts";
import { SmallWorld } from "./test-world.ts";

test("a page whose wait ends while it looks up a client is not returned", async () => {
  const small = new SmallWorld({});
  const { client, connection } = small.join("ann");
  const apply = vi.spyOn(small.state, "apply");
  const log = new LogHandle({ client, name: "small", mechanism: "raft", kinds: {}, isMember: true });
  await small.during(50, log.propose("x"));
  const [bytes] = apply.mock.lastCall!;
  vi.spyOn(connection, "entries").mockImplementation((_from, done) => {
    small.after(1, () => done({ kind: "entries", bytes, withoutEffect: [] }));
    return () => {};
  });
  const abort = new AbortController();
  vi.spyOn(connection, "query").mockImplementation(() => {
    small.after(1, () => abort.abort());
    return () => {};
  });
  const page = new History(client).read(undefined, { timeoutMs: 1000, signal: abort.signal });
  await expect(small.during(50, page)).rejects.toMatchObject({ code: "ABORTED" });
});
