import { type ApplyContext, entryTerm, entryTime, Prng } from "../core/index.ts";
import { decodeName } from "../core/text.ts";
import type { Machines } from "./machines.ts";

const indexRange = 0x1_0000_0000;
const termRange = 0x20_0000;

/** The logged time of the entry at `offset`, in the unit that machines use. */
export function loggedMs(bytes: Uint8Array, offset: number): number {
  return Math.floor(entryTime(bytes, offset) / 1000);
}

/**
 * The `ApplyContext` of the command being applied. All commands share one object, so machines must not keep it. The
 * proposer's name and the random generator are created only on demand. Add no public field: a command that spreads its
 * context would then compute another state from an old log.
 */
export class EntryContext implements ApplyContext {
  index = 0;
  #client = "";
  #bytes: Uint8Array = new Uint8Array(0);
  #offset = 0;
  #proposerFrom = 0;
  #proposerTo = 0;
  #proposer: string | undefined;
  #prng: Prng | undefined;
  readonly #machines: Pick<Machines, "inForce" | "ask">;

  constructor(machines: Pick<Machines, "inForce" | "ask">) {
    this.#machines = machines;
  }

  /** The `ClientId` of the command's session. */
  get client(): string {
    return this.#client;
  }

  set client(client: string) {
    this.#client = client;
  }

  get ask(): Machines["ask"] {
    return this.#machines.ask;
  }

  get hasFirstRules(): boolean {
    return this.#machines.inForce.number === 1;
  }

  /** Selects the entry at `offset`. The proposer's name is `bytes[proposerFrom … proposerTo)`. */
  setEntry(bytes: Uint8Array, offset: number, index: number, proposerFrom: number, proposerTo: number): void {
    this.index = index;
    this.#bytes = bytes;
    this.#offset = offset;
    this.#proposerFrom = proposerFrom;
    this.#proposerTo = proposerTo;
    this.#proposer = undefined;
    this.#prng = undefined;
  }

  get time(): number {
    return loggedMs(this.#bytes, this.#offset);
  }

  /** Throws `MalformedError` if the name is not UTF-8, on every agent. */
  get proposer(): string {
    this.#proposer ??= decodeName(this.#bytes, this.#proposerFrom, this.#proposerTo);
    return this.#proposer;
  }

  /** A property, so that `const { random } = context` works. */
  readonly random = (): number => {
    if (this.#prng === undefined) {
      const term = entryTerm(this.#bytes, this.#offset) % termRange;
      this.#prng = new Prng((this.index % indexRange) * termRange + term);
    }
    return this.#prng.unit();
  };
}
