/** This agent's own ledger and its copies of all others. */
import { limits, type AgentId } from "../core/index.ts";
import { Ledger, type DeltaResult, type Delta, type Version } from "./ledger.ts";
import { leafOf, VersionTree } from "./version-tree.ts";

export class Ledgers {
  readonly tree: VersionTree = new VersionTree();
  /** By leaf of the version tree. A writer has one ledger per life. */
  readonly #leaves = new Map<number, Ledger[]>();
  count: number = 0;

  inLeaf(leaf: number): readonly Ledger[] {
    return this.#leaves.get(leaf) ?? [];
  }

  /** All lives of one writer. */
  of(writer: AgentId): readonly Ledger[] {
    return this.inLeaf(leafOf(writer)).filter((ledger) => ledger.writer === writer);
  }

  get({ writer, generation }: Pick<Version, "writer" | "generation">): Ledger | undefined {
    return this.inLeaf(leafOf(writer)).find(
      (ledger) => ledger.writer === writer && ledger.generation === generation,
    );
  }

  *all(): IterableIterator<Ledger> {
    for (const ledgers of this.#leaves.values()) yield* ledgers;
  }

  /** Creates the ledger if needed. Undefined if `limits.ledgersMax` is reached. */
  open(writer: AgentId, generation: number): Ledger | undefined {
    const found = this.get({ writer, generation });
    if (found !== undefined || this.count >= limits.ledgersMax) return found;
    const ledger = new Ledger(writer, generation);
    this.#leaves.set(leafOf(writer), [...this.inLeaf(leafOf(writer)), ledger]);
    this.count += 1;
    return ledger;
  }

  /** Runs `change` on the ledger, and updates the version tree. */
  update<T>(ledger: Ledger, change: () => T): T {
    this.tree.toggle(ledger);
    const result = change();
    this.tree.toggle(ledger);
    return result;
  }

  /**
   * A copy begins with a whole ledger. We keep no empty copy: anti-entropy would not send it to its writer, so no later life
   * would record it as copied, and we would keep it for as long as the writer is a member.
   */
  apply(delta: Delta): DeltaResult {
    if (delta.through === 0) return "known";
    if (delta.from > 0 && this.get(delta) === undefined) return "gap";
    const ledger = this.open(delta.writer, delta.generation);
    return ledger === undefined ? "known" : this.update(ledger, () => ledger.apply(delta));
  }

  drop(ledger: Ledger): void {
    const leaf = leafOf(ledger.writer);
    const left = this.inLeaf(leaf).filter((other) => other !== ledger);
    if (left.length > 0) this.#leaves.set(leaf, left);
    else this.#leaves.delete(leaf);
    this.count -= 1;
    this.tree.toggle(ledger);
  }
}
