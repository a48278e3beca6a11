/**
 * A simulated disk with the faults of real ones. Syncs take time, a crash keeps any part of the unsynced data and may undo changes of names,
 * and tests can let any operation fail.
 */
import { assert } from "../../core/assert.ts";
import type { Prng } from "../../core/prng.ts";
import { DiskError, type Disk, type DiskFile } from "../../journal/disk.ts";
import { SimulatedBytes } from "./disk-bytes.ts";
import type { AfterFailedSync } from "../options.ts";

export interface SimulatedDiskOptions {
  readonly prng: Prng;
  readonly after: (delayMicros: number, task: () => void) => void;
  /** Minimum duration of a sync. */
  readonly syncMicrosMin?: number;
  /** Mean of an exponentially distributed additional duration. */
  readonly syncMicrosMean?: number;
  /** Some syncs take this much longer. */
  readonly slowSyncChance?: number;
  readonly slowSyncMicros?: number;
  /** The disk writes a sector completely or not at all. */
  readonly crashSectorBytes?: 512 | 4096;
  /** Room for all files together. Beyond it, writes fail with `ENOSPC`. */
  readonly capacityBytes?: number;
  readonly afterFailedSync?: AfterFailedSync;
  /** Called after a rename, as of a reused segment or a finished snapshot. `isDurable`: its contents survive a power failure. */
  readonly renamed?: (name: string, isDurable: boolean) => void;
}

/**
 * How an operation fails. `error`: with `EIO`; a failed sync loses its data; `afterFailedSync` says what reads show. `torn`: the same,
 * but a write has written a part. `full`: with `ENOSPC`. `crash`: the power fails after the operation, which survives completely, partly or
 * not at all. `lie`: a sync reports success but does nothing.
 */
export type DiskFault = "error" | "torn" | "full" | "crash" | "lie";

type NameChange =
  | { readonly kind: "create"; readonly name: string; readonly bytes: SimulatedBytes }
  | { readonly kind: "remove"; readonly name: string }
  | { readonly kind: "rename"; readonly from: string; readonly to: string };

const defaults = {
  syncMicrosMin: 100,
  syncMicrosMean: 50,
  slowSyncChance: 0,
  slowSyncMicros: 30_000_000,
  crashSectorBytes: 512,
  capacityBytes: Number.POSITIVE_INFINITY,
  afterFailedSync: "newBytes",
  renamed: () => {},
} as const;

export class SimulatedDisk implements Disk {
  readonly #o: Required<SimulatedDiskOptions>;
  readonly #faults: Map<number, DiskFault> = new Map();
  #nextSync: DiskFault | undefined;
  #capacityBytes: number;
  #visible: Map<string, SimulatedBytes> = new Map();
  #durable: Map<string, SimulatedBytes> = new Map();
  /** Changes of names since the last sync of the folder, in order. */
  #changes: NameChange[] = [];
  #operations = 0;
  /** Number of this life: operations from before the last crash or kill never complete. */
  #life = 0;
  #waiting: (() => void)[] | undefined;
  #hangs = 0;
  /** Factor for the duration of syncs. */
  #slowness = 1;
  #crashes = 0;

  constructor(options: SimulatedDiskOptions) {
    this.#o = { ...defaults, ...options };
    this.#capacityBytes = this.#o.capacityBytes;
  }

  /** How many creations, opens, writes, syncs, renames and removals there were. */
  get operations(): number {
    return this.#operations;
  }

  /** Number of power failures. */
  get crashes(): number {
    return this.#crashes;
  }

  /** Lets the operation with this number fail, as {@link operations} counts them. */
  failOperation(number: number, fault: DiskFault): void {
    assert(number > this.#operations, "a fault lies ahead");
    this.#faults.set(number, fault);
  }

  /** Lets the next asynchronous sync of any file fail. */
  failNextSync(fault: DiskFault): void {
    this.#nextSync = fault;
  }

  /** Limits the room for all files. A limit below `usedBytes` means that the disk is full. */
  setCapacity(capacityBytes: number): void {
    this.#capacityBytes = capacityBytes;
  }

  get usedBytes(): number {
    let used = 0;
    for (const bytes of this.#visible.values()) used += bytes.byteLength;
    return used;
  }

  /** Makes each sync take `times` as long as usual; 1 ends that. */
  slowDown(times: number): void {
    this.#slowness = times;
  }

  /** Completes no asynchronous operation for this long. */
  hang(micros: number): void {
    this.#waiting ??= [];
    this.#hangs += 1;
    this.#o.after(micros, () => {
      this.#hangs -= 1;
      if (this.#hangs === 0) this.#endHang();
    });
  }

  /** Ends {@link hang} and {@link failNextSync}. */
  mend(): void {
    this.#nextSync = undefined;
    this.#endHang();
  }

  #endHang(): void {
    const waiting = this.#waiting ?? [];
    this.#waiting = undefined;
    for (const task of waiting) task();
  }

  /** Ends the process. All its writes stay, synced or not, but its open files become invalid. */
  kill(): void {
    this.#life += 1;
  }

  /** A power failure: a random part of the unsynced sectors survives, and open files become invalid. */
  crash(): void {
    this.#life += 1;
    this.#crashes += 1;
    const { prng } = this.#o;
    // As in a journaling file system, changes of names survive up to some point in their order.
    const surviving = prng.between(0, this.#changes.length);
    for (const change of this.#changes.slice(0, surviving)) applyChange(this.#durable, change);
    this.#changes = [];
    this.#visible = new Map(this.#durable);
    for (const bytes of this.#visible.values()) bytes.crash(prng);
  }

  /** Flips a bit on disk and in the page cache. */
  flipBit(name: string, byteOffset: number, bit: number): void {
    this.#bytesOf(name).flipBit(byteOffset, bit);
  }

  /** Overwrites bytes on disk and in the page cache, for tests that tear writes themselves. */
  tamper(name: string, offset: number, bytes: Uint8Array): void {
    this.#bytesOf(name).tamper(offset, bytes);
  }

  /** Changes bytes on disk only. A process sees them after {@link evict} or a power failure. */
  damage(name: string, offset: number, bytes: Uint8Array): void {
    this.#bytesOf(name).damage(offset, bytes);
  }

  /** Drops everything from the page cache that is also on disk. */
  evict(): void {
    for (const bytes of this.#visible.values()) bytes.evict();
  }

  /** A copy of a file's contents on disk. */
  durableContents(name: string): Uint8Array {
    return this.#bytesOf(name).durable();
  }

  /** A copy of a file's contents as a process reads them. */
  contents(name: string): Uint8Array {
    return this.#bytesOf(name).copy();
  }

  list(): readonly string[] {
    return [...this.#visible.keys()];
  }

  open(name: string, mode: "create" | "existing"): DiskFile {
    const fault = this.#operation();
    this.#refuse(fault, "open", name);
    if (mode === "create") {
      if (this.#visible.has(name)) throw new DiskError("EEXIST", `${name} exists`);
      this.#change({ kind: "create", name, bytes: new SimulatedBytes(this.#o.crashSectorBytes) });
    }
    const bytes = this.#bytesOf(name);
    this.#crashIf(fault);
    return new SimulatedFile(this, name, bytes, this.#life);
  }

  remove(name: string): void {
    const fault = this.#operation();
    this.#refuse(fault, "remove", name);
    this.#bytesOf(name);
    this.#change({ kind: "remove", name });
    this.#crashIf(fault);
  }

  rename(from: string, to: string): void {
    const fault = this.#operation();
    this.#refuse(fault, "rename", from);
    const { isDurable } = this.#bytesOf(from);
    if (this.#visible.has(to)) throw new DiskError("EEXIST", `${to} exists`);
    this.#change({ kind: "rename", from, to });
    this.#o.renamed(to, isDurable);
    this.#crashIf(fault);
  }

  syncDirectory(done: (error?: Error) => void): void {
    const fault = this.#operation();
    // Not a count: another sync may settle some of these changes first.
    const last = this.#changes.at(-1);
    this.#later(fault, (error) => {
      if (error === undefined && fault !== "lie")
        this.#settleNames(this.#changes.findIndex((change) => change === last) + 1);
      done(error);
    });
  }

  syncDirectoryNow(): void {
    const fault = this.#operation();
    this.#crashIf(fault);
    this.#refuse(fault, "sync the folder of", "the journal");
    if (fault !== "lie") this.#settleNames(this.#changes.length);
  }

  // ── for SimulatedFile ──

  /** Counts an operation of a file. Throws if the file was opened in an earlier life. */
  fileOperation(life: number): DiskFault | undefined {
    if (life !== this.#life) throw new DiskError("EBADF", "this file was opened before the crash");
    return this.#operation();
  }

  /** Throws `ENOSPC` if there is not enough room. */
  requireRoom(byteLength: number): void {
    if (byteLength <= 0) return;
    if (this.usedBytes + byteLength > this.#capacityBytes)
      throw new DiskError("ENOSPC", "no room on the disk");
  }

  /** `write` writes the given share of the bytes; by default all. */
  writeWith(fault: DiskFault | undefined, name: string, write: (share?: number) => void): void {
    if (fault === "torn") write(this.#o.prng.unit());
    this.#refuse(fault, "write", name);
    write();
    this.#crashIf(fault);
  }

  syncWith(planned: DiskFault | undefined, bytes: SimulatedBytes, done: (error?: Error) => void): void {
    const fault = planned ?? this.#nextSync;
    this.#nextSync = undefined;
    const sync = bytes.startSync();
    this.#later(fault, (error) => {
      if (error !== undefined || fault === "lie") sync.lose(this.#shownAfter(fault));
      else sync.complete();
      done(error);
    });
  }

  syncNowWith(fault: DiskFault | undefined, name: string, bytes: SimulatedBytes): void {
    const sync = bytes.startSync();
    this.#crashIf(fault);
    if (fault === undefined) {
      sync.complete();
      return;
    }
    sync.lose(this.#shownAfter(fault));
    this.#refuse(fault, "sync", name);
  }

  #operation(): DiskFault | undefined {
    this.#operations += 1;
    const fault = this.#faults.get(this.#operations);
    this.#faults.delete(this.#operations);
    return fault;
  }

  #refuse(fault: DiskFault | undefined, what: string, name: string): void {
    if (fault === "error" || fault === "torn") throw new DiskError("EIO", `cannot ${what} ${name}`);
    if (fault === "full") throw new DiskError("ENOSPC", `no room to ${what} ${name}`);
  }

  #shownAfter(fault: DiskFault | undefined): AfterFailedSync {
    return fault === "lie" ? "newBytes" : this.#o.afterFailedSync;
  }

  #crashIf(fault: DiskFault | undefined): void {
    if (fault !== "crash") return;
    this.crash();
    throw new DiskError("EBADF", "the power failed");
  }

  /** Completes an asynchronous operation, unless the process has ended. */
  #later(fault: DiskFault | undefined, done: (error?: Error) => void): void {
    const life = this.#life;
    const answer = (): void => {
      if (life !== this.#life) return;
      if (this.#waiting !== undefined) this.#waiting.push(answer);
      else if (fault === "crash") this.crash();
      else if (fault === "error" || fault === "torn") done(new DiskError("EIO", "a sync failed"));
      else if (fault === "full") done(new DiskError("ENOSPC", "no room for what was to be synced"));
      else done();
    };
    this.#o.after(this.#syncMicros(), answer);
  }

  #syncMicros(): number {
    const { prng, syncMicrosMin, syncMicrosMean, slowSyncChance, slowSyncMicros } = this.#o;
    const slow = slowSyncChance > 0 && prng.chance(slowSyncChance) ? slowSyncMicros : 0;
    return Math.round((syncMicrosMin + prng.exponential(syncMicrosMean)) * this.#slowness + slow);
  }

  #change(change: NameChange): void {
    applyChange(this.#visible, change);
    this.#changes.push(change);
  }

  #settleNames(count: number): void {
    for (const change of this.#changes.splice(0, count)) applyChange(this.#durable, change);
  }

  #bytesOf(name: string): SimulatedBytes {
    const bytes = this.#visible.get(name);
    if (bytes === undefined) throw new DiskError("ENOENT", `${name} does not exist`);
    return bytes;
  }
}

function applyChange(names: Map<string, SimulatedBytes>, change: NameChange): void {
  switch (change.kind) {
    case "create":
      names.set(change.name, change.bytes);
      return;
    case "remove":
      names.delete(change.name);
      return;
    case "rename": {
      const bytes = names.get(change.from);
      assert(bytes !== undefined, "a renamed file exists");
      names.delete(change.from);
      names.set(change.to, bytes);
    }
  }
}

class SimulatedFile implements DiskFile {
  readonly name: string;
  readonly #disk: SimulatedDisk;
  readonly #bytes: SimulatedBytes;
  readonly #life: number;

  constructor(disk: SimulatedDisk, name: string, bytes: SimulatedBytes, life: number) {
    this.name = name;
    this.#disk = disk;
    this.#bytes = bytes;
    this.#life = life;
  }

  byteLength(): number {
    return this.#bytes.byteLength;
  }

  read(offset: number, into: Uint8Array): number {
    return this.#bytes.read(offset, into);
  }

  write(offset: number, bytes: Uint8Array): void {
    const fault = this.#disk.fileOperation(this.#life);
    this.#disk.requireRoom(offset + bytes.length - this.#bytes.byteLength);
    this.#disk.writeWith(fault, this.name, (share = 1) =>
      this.#bytes.write(offset, bytes.subarray(0, Math.floor(bytes.length * share))),
    );
  }

  sync(done: (error?: Error) => void): void {
    this.#disk.syncWith(this.#disk.fileOperation(this.#life), this.#bytes, done);
  }

  syncNow(): void {
    this.#disk.syncNowWith(this.#disk.fileOperation(this.#life), this.name, this.#bytes);
  }

  close(): void {
    // Nothing is buffered here.
  }
}
