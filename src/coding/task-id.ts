/** The request id under which a task's text is added only once, by any client. */
import { createHash } from "node:crypto";

export function taskRequestId(queue: string, task: string): string {
  return createHash("sha256").update(`${queue}\0${task}`).digest("base64url");
}
