import type { QuorateError } from "../core/errors.ts";
import type { StockKind } from "../platform/stock-machines.ts";
import type { OrderOptions } from "./group-orders.ts";
import type { GroupReporter } from "./group-reporter.ts";
import type { GroupProofs } from "./proofs/group-proofs.ts";

/** What a hub needs from the agent that hosts its group. */
export interface HubServices extends OrderOptions {
  readonly kinds?: ReadonlyMap<string, StockKind | undefined>;
  /** False: another replica may have decided more, so we answer no read (E3). */
  readonly isCurrent?: (() => boolean) | undefined;
  /** Certificates and evidence, if the group's members sign their messages. */
  readonly proofs?: GroupProofs | undefined;
  /** Signs the reply to a query for a record. */
  readonly seal?: ((question: Uint8Array, reply: Uint8Array) => Uint8Array) | undefined;
  /** Clients' rights may have changed. Called before any answer from a later state. */
  readonly accessChanged?: (() => void) | undefined;
  readonly closed?: (failure?: QuorateError) => void;
}

export type Reporter = { readonly [Event in keyof GroupReporter]?: GroupReporter[Event] | undefined };
