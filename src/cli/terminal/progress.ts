/** Shows the progress of commands that take long. */
import type { ProgressListener, Purpose } from "../../files/backup/progress.ts";
import type { CommandContext } from "../context.ts";
import { byteSize } from "../../platform/numbers.ts";

/** Shorter work shows no progress. */
const silentMs = 2000;
const redrawMs = 200;

/** Sets the progress message. A function is called at each redraw. */
export type Tell = (what: string | (() => string)) => void;

/** Shows the progress messages of `work`: on stderr, so that the result can be piped, and only on a terminal. */
export async function withProgress<T>(context: CommandContext, work: (tell: Tell) => Promise<T>): Promise<T> {
  const region = context.liveRegion("err");
  const startedAtMs = performance.now();
  let message: Parameters<Tell>[0] = "";
  const timer = setInterval(() => {
    if (performance.now() - startedAtMs < silentMs) return;
    region.draw([typeof message === "string" ? message : message()]);
  }, redrawMs);
  try {
    return await work((what) => {
      message = what;
    });
  } finally {
    clearInterval(timer);
    region.erase();
  }
}

const purposes: Readonly<Record<Purpose, string>> = {
  fetching: "fetching the state",
  reading: "reading the backup",
  checking: "checking its state",
  writing: "writing",
};

/** Reports the progress of a backup or restore, and lets Ctrl-C stop it. `agent`: whose folder is written. */
export function backupProgress(tell: Tell, { interrupts }: CommandContext, agent = ""): ProgressListener {
  return {
    signal: interrupts,
    onProgress: (purpose, bytes, total) => {
      const share = total === 0 ? 100 : Math.floor((bytes / total) * 100);
      tell(
        `${`${purposes[purpose]} ${agent}`.trimEnd()}: ${byteSize(bytes)} of ${byteSize(total)}, ${share} %`,
      );
    },
  };
}
