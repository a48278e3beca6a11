/**
 * The indices of commands that a role did not allow. They are rows of the state, and so in every snapshot: the log still has these
 * commands after a restart, and no reader may mistake one for a decision (S36).
 */
import { limits } from "../core/index.ts";
import { sortableNumber, type Table, type TableContext } from "./table.ts";

export interface Denials {
  readonly count: number;
  /** We have forgotten those up to this index, so the log must not be read there. */
  readonly forgottenThrough: number;
}

const denialsKey = "denials";
const deniedPrefix = "denied ";

export function denialsIn(table: Table): Denials {
  return table.get<Denials>(denialsKey) ?? { count: 0, forgottenThrough: 0 };
}

export function addDenial(table: Table, { index }: TableContext): void {
  const { count, forgottenThrough } = denialsIn(table);
  table.set(deniedPrefix + sortableNumber(index), { index });
  const [oldest] = count < limits.denialsMax ? [] : table.rows<{ readonly index: number }>(deniedPrefix, 1);
  if (oldest !== undefined) table.delete(oldest.key);
  const after =
    oldest === undefined
      ? { count: count + 1, forgottenThrough }
      : { count, forgottenThrough: oldest.value.index };
  table.set(denialsKey, after satisfies Denials);
}

export function wasDenied(table: Table, index: number): boolean {
  return table.get(deniedPrefix + sortableNumber(index)) !== undefined;
}
