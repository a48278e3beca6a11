/** The handles of maps and queues whose values have different types: each call may name one, as in `get<Order>("order:1")`. */
import type { Json, Plain } from "../state/index.ts";
import type { CasAnswer, MapChange, MapFace } from "./map-face.ts";
import type { MapTransaction, TransactAnswer } from "./map-transaction.ts";
import type { Task } from "./queues/held-task.ts";
import type { Call, ReadCall, WatchOptions } from "./options.ts";
import type { ClaimOptions } from "./queues/task-claim.ts";
import type { DeadLetter, EnqueueOptions, QueueFace } from "./queues/queue-face.ts";
import type { WorkOptions } from "./queues/queue-workers.ts";

/** A replicated map, made by `map()`. Nothing checks that a stored value has the type that you name. */
export interface MixedMapFace extends MapFace<Json> {
  get<V = Json>(
    key: string,
    call?: ReadCall,
  ): Promise<{ readonly value: V; readonly version: number } | undefined>;
  put<V extends Plain<V>>(key: string, value: V, call?: Call): Promise<number>;
  cas(key: string, expectedVersion: number, value: Json, call?: Call): Promise<CasAnswer<Json>>;
  cas<V extends Plain<V>>(key: string, expectedVersion: number, value: V, call?: Call): Promise<CasAnswer<V>>;
  transact(transaction: MapTransaction<Json>, call?: Call): Promise<TransactAnswer<Json>>;
  transact<V extends Plain<V>>(transaction: MapTransaction<V>, call?: Call): Promise<TransactAnswer<V>>;
  watch<V = Json>(prefix: string, options?: WatchOptions): AsyncIterable<MapChange<V>>;
}

/** Task queues by name, made by `queues()`. Nothing checks that a task's value has the type that you name. */
export interface MixedQueueFace extends QueueFace<Json> {
  enqueue<V extends Plain<V>>(queue: string, value: V, options?: EnqueueOptions): Promise<number>;
  claim<V = Json>(queue: string, options?: ClaimOptions): Promise<Task<V> | undefined>;
  work<V = Json>(queue: string, run: (task: Task<V>) => unknown, options?: WorkOptions): Promise<void>;
  deadLetters<V = Json>(queue: string, call?: ReadCall): Promise<readonly DeadLetter<V>[]>;
}
