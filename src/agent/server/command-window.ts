/**
 * Limits how many commands of one client are in flight. An answer's size is known only after its command is applied, and then
 * we must buffer it. So we admit only as many commands as the buffer has room for, going by recent answer sizes. The rest wait
 * here, in order.
 */
import { limits } from "../../core/limits.ts";
import { Queue } from "../../core/queue.ts";
import type { ProposeOptions } from "../../driver/hosted.ts";
import type { GroupUse } from "./group-use.ts";

/** Half: the other half is for answers that are larger than the ones before. */
const bytesUnderWayMax: number = limits.clientAnswersBytesMax / 2;
/** The size estimate decays by this fraction per answer: after a few hundred small answers, a large one no longer counts. */
const forgottenPart = 1 / 32;

interface Batch {
  readonly use: GroupUse;
  readonly commands: readonly Uint8Array[];
  readonly options: ProposeOptions;
  /** How many of them are already proposed. */
  begun: number;
}

export class CommandWindow {
  readonly #waiting = new Queue<Batch>();
  /** Proposed and not answered. An estimate: commands sent to a lost leader may never be answered. */
  #underWay = 0;
  /** Of those, the ones that came since the last {@link forgetOld}. */
  #recent = 0;
  /** The expected size of an answer. Starts at the maximum. */
  #expectedBytes: number = limits.entryBytesMax;

  /** True if every command has had its answer. */
  get isEmpty(): boolean {
    return this.#waiting.count === 0 && this.#underWay === 0;
  }

  /** True if we should stop reading from the client. */
  get isFull(): boolean {
    return this.#waiting.count > 0 || this.#underWay >= limits.clientRequestsMax;
  }

  get #room(): number {
    const size = Math.ceil(bytesUnderWayMax / this.#expectedBytes);
    return Math.min(size, limits.clientRequestsMax) - this.#underWay;
  }

  add(use: GroupUse, commands: readonly Uint8Array[], options: ProposeOptions): void {
    this.#waiting.push({ use, commands, options, begun: 0 });
  }

  /** Proposes as many waiting commands as there is room for. */
  handIn(): void {
    while (this.#waiting.count > 0) {
      const batch = this.#waiting.peek();
      // They would get no answer, and only take up room.
      if (batch.use.hub.isClosed) {
        this.#waiting.take();
        continue;
      }
      const room = this.#room;
      if (room <= 0) return;
      const { use, commands, options, begun } = batch;
      const endMax = Math.min(commands.length, begun + room);
      let end = begun;
      while (end < endMax && use.admits(commands[end]!)) end += 1;
      if (end === begun) return;
      batch.begun = end;
      if (end === commands.length) this.#waiting.take();
      this.#underWay += end - begun;
      this.#recent += end - begun;
      use.hub.propose(use, end - begun === commands.length ? commands : commands.slice(begun, end), options);
    }
  }

  answered(byteLength: number): void {
    this.#expectedBytes = Math.max(byteLength, this.#expectedBytes * (1 - forgottenPart), 1);
    this.refused();
  }

  refused(): void {
    if (this.#underWay > 0) this.#underWay -= 1;
  }

  /** Stops counting the commands in flight: they may be lost. */
  forgetAll(): void {
    this.#underWay = 0;
    this.#recent = 0;
  }

  /** Stops counting the commands that were already in flight at the previous call: they may be lost. */
  forgetOld(): void {
    this.#underWay = Math.min(this.#underWay, this.#recent);
    this.#recent = 0;
  }
}
