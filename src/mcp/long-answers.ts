/** Cuts answers that a host would cut or refuse, and keeps them whole in files that the model can read. */
import { mkdtempSync, writeFileSync } from "node:fs";
import { rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";

/** Hosts begin to cut at about 10,000 tokens. Any task of `add_tasks` fits. */
const answerBytesMax = 32_000;

export class LongAnswers {
  readonly #folders: string[] = [];

  /** The text if it is short. Otherwise its beginning, after a line that says where all of it is. */
  fit(text: string): string {
    const size = Buffer.byteLength(text);
    if (size <= answerBytesMax) return text;
    let file: string;
    try {
      // Only this user can read such a folder.
      const folder = mkdtempSync(join(tmpdir(), "quorate-"));
      this.#folders.push(folder);
      file = join(folder, "answer.txt");
      writeFileSync(file, text);
    } catch {
      // The call has taken effect, and a cut would lose the rest.
      return text;
    }
    const marked = `This answer is cut. All of its ${size} bytes are in ${file}\n${text}`;
    return marked.slice(0, new TextEncoder().encodeInto(marked, new Uint8Array(answerBytesMax)).read);
  }

  async removeFiles(): Promise<void> {
    await Promise.allSettled(this.#folders.map(async (folder) => rm(folder, { recursive: true })));
  }
}
