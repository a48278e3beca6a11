/** Changes grants depending on what they are, without undoing what another admin does at the same time. */
import { QuorateError } from "../core/errors.ts";
import { type Grant, grantHasChanged } from "../state/grants.ts";
import type { OpenLog } from "./connection.ts";

const attemptsMax = 16;

/** `change` must pass what it got from `grantOf` as the option `expected`. If that is outdated, we read again and repeat it. */
export async function changeGrants<T>(
  { log, call }: Pick<OpenLog, "log" | "call">,
  change: (grantOf: (name: string) => Grant | null) => Promise<T>,
): Promise<T> {
  for (let attempt = 1; ; attempt++) {
    // oxlint-disable-next-line no-await-in-loop -- one attempt after the other
    const grants = await log.access.list(call);
    try {
      // oxlint-disable-next-line no-await-in-loop -- the same
      return await change((name) => grants.find((grant) => grant.name === name) ?? null);
    } catch (error) {
      const isRejected = error instanceof QuorateError && error.code === "REJECTED";
      if (!isRejected || !error.message.includes(grantHasChanged) || attempt === attemptsMax) throw error;
    }
  }
}
