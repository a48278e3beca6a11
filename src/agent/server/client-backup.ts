/** The one backup that a client may have open. Its snapshot file stays open until it is replaced or idle, or the client leaves. */
import { limits } from "../../core/limits.ts";
import type { RequestHandler } from "../answers.ts";
import type { OpenBackup } from "../group-backups.ts";

export class ClientBackup {
  #open: { readonly group: string; readonly backup: OpenBackup; readonly idle: NodeJS.Timeout } | undefined;

  /** The handlers for the backup requests of `net/requests.ts`, which need state per connection. */
  readonly answers: {
    readonly backup: RequestHandler<"backup">;
    readonly backupPiece: RequestHandler<"backupPiece">;
  } = {
    backup: (hub, at, settle) =>
      hub.backUp(at, (result) => {
        if (result.kind !== "opened") {
          settle(result);
          return;
        }
        const { backup } = result;
        this.close();
        // Only the file is closed: a client may verify for longer before it reports the backup as stored.
        const idle = setTimeout(() => backup.close(), limits.backupIdleMsMax).unref();
        this.#open = { group: hub.name, backup, idle };
        settle({ kind: "opened", snapshot: backup.snapshot });
      }),
    backupPiece: (hub, number, settle) => {
      // Read each piece in its own turn of the event loop, so that urgent work runs in between.
      setImmediate(() => {
        const open = this.#open?.group === hub.name ? this.#open : undefined;
        open?.idle.refresh();
        settle(open?.backup.piece(number) ?? null);
      });
      return undefined;
    },
  };

  /** Closes the open backup. With `group`, only if the backup is of that group. */
  close(group?: string): void {
    const open = this.#open;
    if (open === undefined || (group !== undefined && open.group !== group)) return;
    this.#open = undefined;
    clearTimeout(open.idle);
    open.backup.close();
  }
}
