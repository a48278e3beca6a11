/** Reads, changes and watches the shared values of one kind and name. */
import { badOption, shown } from "../../core/arguments.ts";
import { checkedJson, type Json } from "../../core/json.ts";
import { limits } from "../../core/limits.ts";
import { isWellFormed } from "../../core/text.ts";
import type { ValueChange } from "../../gossip/index.ts";
import type { Mark, SharedChange } from "../../net/fleet-wire.ts";
import { nodeFaceClock } from "../../platform/face-clock.ts";
import { unlessEnded } from "../call.ts";
import { countdown } from "../options.ts";
import { abortable, restartable, type OrLeft } from "../stream.ts";
import type { FleetClient } from "./fleet-client.ts";
import {
  checkSharedCall,
  checkSharedList,
  checkSharedRead,
  checkSharedWatch,
  type SharedCall,
  type SharedList,
  type SharedRead,
  type SharedWatch,
} from "./shared-options.ts";

/** No key begins with this. */
const noKeys = "\n";

export class SharedSpace {
  readonly #client: FleetClient;
  readonly #prefix: string;

  /** `prefix` is in front of all its keys. */
  constructor(client: FleetClient, prefix: string) {
    this.#client = client;
    this.#prefix = prefix;
  }

  /** Resolves to the version of the change. */
  async change(key: string, change: ValueChange, call: SharedCall | undefined): Promise<string> {
    const { seenBy, ...wait } = checkSharedCall(call);
    const request = { kind: "change", key: this.#whole(key), change: checkChange(change), seenBy } as const;
    return (await this.#client.ask("changed", request, wait)).version;
  }

  async read(key: string, read: SharedRead | undefined): Promise<Json | undefined> {
    const { after, ...wait } = checkSharedRead(read);
    const rest = countdown(nodeFaceClock, wait);
    const whole = this.#whole(key);
    if (after !== undefined) await this.#client.ask("there", { kind: "await", version: after }, wait);
    return (await this.#client.ask("value", { kind: "read", key: whole }, rest())).value;
  }

  async list(options: SharedList | undefined): Promise<readonly Required<SharedChange>[]> {
    const { prefix: within, ...wait } = checkSharedList(options);
    const rest = countdown(nodeFaceClock, wait);
    const prefix = this.#prefix + within;
    const values = new Map<string, Json>();
    // A long list comes in several answers. The last one reaches the revision that the agent has now.
    const { through: end } = await this.#client.ask("changes", { kind: "watch", prefix: noKeys }, wait);
    for (let since: Mark | undefined; since === undefined || since.revision < end.revision;) {
      const answer = await this.#client.ask("changes", { kind: "watch", prefix, since }, rest());
      since = answer.through;
      // Another agent answers now, and its revisions are not comparable: start again.
      if (since.of !== end.of) return this.list({ prefix: within, ...rest() });
      for (const { key, value } of answer.changes) {
        if (value === undefined) values.delete(key);
        else values.set(key, value);
      }
    }
    return [...values]
      .map(([key, value]) => ({ key: key.slice(this.#prefix.length), value }))
      .toSorted((a, b) => (a.key < b.key ? -1 : 1));
  }

  /**
   * Yields all values, then changes. If the connection to the agent breaks, another agent starts again with all values,
   * including deleted keys. Keys that it does not know are reported as ended.
   */
  watch(options: SharedWatch | undefined): AsyncIterable<SharedChange> {
    return restartable(() => abortable((orLeft) => this.#changes(options, orLeft)));
  }

  async *#changes(
    options: SharedWatch | undefined,
    orLeft: OrLeft,
  ): AsyncGenerator<SharedChange, undefined, undefined> {
    const { prefix: within, signal: given } = checkSharedWatch(options);
    const signal = orLeft(given);
    const prefix = this.#prefix + within;
    const answers = this.#client.follow("changes", (since) => ({ kind: "watch", prefix, since }), signal);
    const there = new Set<string>();
    let life: string | undefined;
    for await (const { changes, through } of answers) {
      const unconfirmed = new Set(through.of === life ? [] : there);
      life = through.of;
      for (const { key: whole, ...value } of changes) {
        const key = whole.slice(this.#prefix.length);
        unconfirmed.delete(key);
        if (value.value === undefined) there.delete(key);
        else there.add(key);
        yield { key, ...value };
      }
      if (unconfirmed.size === 0) continue;
      // An agent can't report the end of a key that it never knew. The other keys may follow in later answers.
      const all = await unlessEnded(
        this.list({ prefix: within, signal, timeoutMs: limits.callTimeoutMsMax }),
      );
      if (all === undefined) break;
      for (const { key } of all) unconfirmed.delete(key);
      for (const key of unconfirmed) {
        there.delete(key);
        yield { key };
      }
    }
    return undefined;
  }

  #whole(key: unknown): string {
    if (typeof key === "string" && isWellFormed(key)) return this.#prefix + key;
    throw badOption(`The key is ${shown(key)}.`, "Give a well-formed text.");
  }
}

function checkChange(change: ValueChange): ValueChange {
  if ("value" in change) return { ...change, value: checkedJson(change.value) };
  const amount = change.kind === "raise" ? change.to : change.kind === "add" ? change.amount : 0;
  if (typeof amount === "number" && Number.isFinite(amount)) return change;
  throw badOption(`${shown(amount)} is not an amount.`, "Give a number.");
}
