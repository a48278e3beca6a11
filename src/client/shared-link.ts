/**
 * A pool's link to one address, from the first watcher to the last.
 *
 * A TLS handshake costs each side some milliseconds, so a crowd that has lost its leader keeps an agent busy for seconds. If its clients
 * dropped their slow handshakes and began new ones, it would stay busy. So a TLS link outlives its watchers for a while, and the links of
 * this process to one address take turns.
 */
import type { QuorateError } from "../core/errors.ts";
import { limits } from "../core/limits.ts";
import type { Cancel } from "../net/gateway.ts";
import { ClientLink, type ClientLinkOptions } from "./client-link.ts";

/** A user of a link, or one that waits for it. */
export interface LinkWatcher {
  opened(link: ClientLink): void;
  lost(error: QuorateError): void;
}

export interface SharedLinkOptions extends Omit<ClientLinkOptions, "opened" | "closed"> {
  /** Returns the error for the watchers. */
  readonly explain: (error: QuorateError) => QuorateError;
  /** The link takes no more watchers. */
  readonly ended: () => void;
}

/** The TLS links of this process to one address that are not open yet. */
interface Line {
  readonly dialling: Set<SharedLink>;
  readonly waiting: Set<SharedLink>;
  /** Some link has had to wait. */
  isCrowded: boolean;
  /** When the line began, or one of its links opened, on `performance.now()`. */
  movedAtMs: number;
}

/** Of this process, to one address. With hundreds at once, all would finish late, and most after their timeout. */
export const handshakesMax = 16;
/** A line that has not advanced for this long waits for an agent that may hang. */
const standstillMsMax = 1000;
const lines = new Map<string, Line>();

/** Whether this process has a crowd at that address, and it advances. Then that agent is busy, not silent, and another would be no quicker. */
export function isLineMoving(target: string): boolean {
  const line = lines.get(target);
  return line?.isCrowded === true && performance.now() - line.movedAtMs < standstillMsMax;
}

export class SharedLink {
  readonly #target: string;
  readonly #options: SharedLinkOptions;
  readonly #watchers = new Set<LinkWatcher>();
  /** Undefined while it waits for its turn. */
  #link: ClientLink | undefined;
  #dialledAtMs = 0;
  #unusedTimer: NodeJS.Timeout | undefined;
  #hasEnded = false;

  constructor(target: string, options: SharedLinkOptions) {
    this.#target = target;
    this.#options = options;
    if (options.credentials === undefined || typeof options.to === "string") this.#dial();
    else {
      const line = lines.getOrInsert(target, {
        dialling: new Set(),
        waiting: new Set(),
        isCrowded: false,
        movedAtMs: performance.now(),
      });
      line.waiting.add(this);
      this.#advance(line);
    }
  }

  watch(watcher: LinkWatcher): Cancel {
    const link = this.#link;
    clearTimeout(this.#unusedTimer);
    this.#watchers.add(watcher);
    if (link !== undefined) link.isReferenced = true;
    if (link?.isOpen) setImmediate(() => this.#watchers.has(watcher) && watcher.opened(link));
    return () => {
      if (this.#watchers.delete(watcher) && this.#watchers.size === 0) this.#closeSoon();
    };
  }

  close(reason: string): void {
    this.#end();
    this.#link?.close(reason);
  }

  #closeSoon(): void {
    const close = (): void => this.close("it is no longer needed");
    const keepMs = this.#dialledAtMs + limits.handshakeMsMax - performance.now();
    // A link without a TCP connection has cost nothing yet, and a new one may get through sooner.
    if (this.#link?.hasBegunTls !== true || keepMs <= 0) return close();
    this.#link.isReferenced = false;
    this.#unusedTimer = setTimeout(close, keepMs).unref();
  }

  #dial(): void {
    this.#dialledAtMs = performance.now();
    const link = new ClientLink({
      ...this.#options,
      opened: () => {
        const line = lines.get(this.#target);
        if (line !== undefined) line.movedAtMs = performance.now();
        this.#leaveLine();
        // Deferred, so that the link finishes opening first.
        setImmediate(() => {
          for (const watcher of this.#watchers) if (link.isOpen) watcher.opened(link);
        });
      },
      closed: (error) => {
        this.#end();
        const left = [...this.#watchers];
        this.#watchers.clear();
        const told = this.#options.explain(error);
        for (const watcher of left) watcher.lost(told);
      },
    });
    this.#link = link;
  }

  #end(): void {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    clearTimeout(this.#unusedTimer);
    this.#leaveLine();
    this.#options.ended();
  }

  #leaveLine(): void {
    const line = lines.get(this.#target);
    // Deferred, because those that wait may be about to give up as well.
    if (line?.dialling.delete(this) || line?.waiting.delete(this)) setImmediate(() => this.#advance(line));
  }

  #advance(line: Line): void {
    for (const next of line.waiting) {
      if (line.dialling.size === handshakesMax) break;
      line.waiting.delete(next);
      line.dialling.add(next);
      next.#dial();
    }
    line.isCrowded ||= line.waiting.size > 0;
    if (line.dialling.size === 0 && lines.get(this.#target) === line) lines.delete(this.#target);
  }
}
