/**
 * One server may serve several chats: Codex runs all its terminals in one daemon, which starts one server for each folder. Each call
 * names its chat by a session id. With the extension below, Codex also gives each chat and each of its subagents a "connection lease",
 * and tells us when that ends. Without it, a chat that has ended would keep all that it holds until it is idle.
 */
import { setImmediate } from "node:timers/promises";
import * as v from "valibot";

import type { McpServer } from "./sdk.ts";

export const capabilities: { extensions: Record<string, Record<string, never>> } = {
  extensions: { "codex/connection-lease": {} },
};
const params = v.object({ leaseId: v.string() });

export class Chats<Runner extends { close(): Promise<void> }> {
  readonly #create: (id: string | undefined) => Runner;
  /** By session id. A closed runner stays, so that a resumed chat hears what it has lost. */
  readonly #runners = new Map<string | undefined, Runner>();
  readonly #byLease = new Map<string, Runner>();

  constructor(create: (id: string | undefined) => Runner) {
    this.#create = create;
  }

  get all(): readonly Runner[] {
    return [...this.#runners.values()];
  }

  /** `meta`: the `_meta` of a tool call. */
  runnerFor(meta: Readonly<Record<string, unknown>> = {}): Runner {
    const { sessionId, "codex/connectionLease": lease } = meta;
    const id = typeof sessionId === "string" ? sessionId : undefined;
    const runner = this.#runners.getOrInsertComputed(id, () => this.#create(id));
    if (typeof lease === "string") this.#byLease.set(lease, runner);
    return runner;
  }

  /** Closes a chat's runner when the last of its leases ends. */
  follow({ server }: McpServer): void {
    server.setRequestHandler("codex/connection/open", { params }, () => ({}));
    server.setRequestHandler("codex/connection/release", { params }, async ({ leaseId }) => {
      // The SDK takes longer to pass on a tool call. One that came just before must not start after its chat has ended.
      await setImmediate();
      const runner = this.#byLease.get(leaseId);
      this.#byLease.delete(leaseId);
      // Codex waits for 5 s at most, so we answer first.
      if (runner !== undefined && ![...this.#byLease.values()].includes(runner)) void runner.close();
      return {};
    });
  }
}
