/** The handle of a gossip group: the status of its agents, and shared values. Nothing here waits for a quorum. */
import { badOption } from "../../core/arguments.ts";
import { setOwn, type Json, type Plain } from "../../core/json.ts";
import type { FleetReport } from "../../net/fleet-wire.ts";
import type { FleetClient } from "./fleet-client.ts";
import { checkCall, checkSignal, type Call } from "../options.ts";
import { abortable, restartable } from "../stream.ts";
import type { SharedCall, SharedList, SharedRead, SharedSet, SharedWatch } from "./shared-options.ts";
import {
  shared,
  sharedFace,
  spaceOf,
  isSharedKind,
  type SharedFace,
  type SharedValue,
} from "./shared-kinds.ts";
import type { KindsOf, StateKinds } from "../state-kinds.ts";
import type { FleetStatus, Gossip, SharedFaces, WatchStatusOptions } from "../types.ts";

export interface GossipHandleOptions<S> {
  readonly client: FleetClient;
  readonly name: string;
  readonly kinds: KindsOf<S>;
  /** The agent's last report, if there is one already. */
  readonly report: () => FleetReport | undefined;
  /** Returns the handle of another agent. Absent if the agents are in other processes. */
  readonly peer?: (id: string) => GossipHandle<S>;
  readonly onClose: () => Promise<void>;
}

export class GossipHandle<S = StateKinds> implements Gossip<S> {
  readonly name: string;
  readonly state: SharedFaces<S>;
  readonly #options: GossipHandleOptions<S>;
  readonly #client: FleetClient;
  readonly #plain: SharedFace;
  #report: FleetReport | undefined;
  #closing: Promise<void> | undefined;

  constructor(options: GossipHandleOptions<S>) {
    this.#options = options;
    this.#client = options.client;
    this.name = options.name;
    this.#plain = sharedFace(options.client, shared(), options.name) as SharedFace;
    const faces: Record<string, object> = {};
    for (const [name, kind] of Object.entries<object>(options.kinds)) {
      if (isSharedKind(kind))
        setOwn(faces, name, sharedFace(options.client, kind, spaceOf(options.name, name)));
    }
    this.state = Object.freeze(faces) as SharedFaces<S>;
  }

  async startGossip(call?: Call): Promise<void> {
    return this.ready(call);
  }

  async ready(call?: Call): Promise<void> {
    this.#report = (await this.#client.ask("fleet", { kind: "fleet" }, checkCall(call))).report;
  }

  async setValue<V extends Plain<V>>(key: string, value: V, call?: SharedSet): Promise<string> {
    return this.#plain.set(key, value, call);
  }

  async getValue<V = Json>(key: string, read?: SharedRead): Promise<V | undefined> {
    return (await this.#plain.get(key, read)) as V | undefined;
  }

  async deleteValue(key: string, call?: SharedCall): Promise<string> {
    return this.#plain.delete(key, call);
  }

  async listValues<V = Json>(options?: SharedList): Promise<readonly Required<SharedValue<V>>[]> {
    return (await this.#plain.list(options)) as readonly Required<SharedValue<V>>[];
  }

  values<V = Json>(options?: SharedWatch): AsyncIterable<SharedValue<V>> {
    return this.#plain.watch(options) as AsyncIterable<SharedValue<V>>;
  }

  status(): FleetStatus {
    this.#report = this.#options.report() ?? this.#report;
    return this.#report ?? unknownFleet;
  }

  /** Ignores unknown options, since released programs may pass them. */
  watch({ signal }: WatchStatusOptions = {}): AsyncIterable<FleetStatus> {
    return restartable(() => abortable((orLeft) => this.#reports(orLeft(checkSignal(signal)))));
  }

  async *#reports(signal: AbortSignal): AsyncGenerator<FleetStatus, undefined, undefined> {
    const answers = this.#client.follow("fleet", (since) => ({ kind: "fleet", since }), signal);
    for await (const { report } of answers) {
      this.#report = report;
      yield report;
    }
    return undefined;
  }

  peer(id: string): this {
    const { peer } = this.#options;
    if (peer !== undefined) return peer(id) as this;
    throw badOption(
      "The other agents of this fleet are in other processes.",
      "Only a fleet within one process has handles of all its members: createConsensus.",
    );
  }

  async close(): Promise<void> {
    if (this.#closing === undefined) {
      this.#client.close();
      this.#closing = this.#options.onClose();
    }
    return this.#closing;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}

/** The status before an agent has answered. */
const unknownFleet: FleetStatus = {
  self: "",
  revision: -1,
  members: [],
  healthScore: 0,
  suspects: 0,
  rumours: 0,
  rumourAgeMs: 0,
  convergenceLagMs: 0,
  keys: 0,
  datagrams: false,
};
