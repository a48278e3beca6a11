/**
 * Replays the recorded file calls of a program up to one of them, and then simulates a power failure. Unsynced bytes survive completely, partly
 * or not at all, as on the simulated disk. Changes of names in a folder survive up to some point in their order.
 */
import { mkdirSync, writeFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { Prng } from "../../src/core/prng.ts";
import { SimulatedBytes, type SyncUnderWay } from "../../src/simulator/world/disk-bytes.ts";
import type { FileCall } from "./recorded-files.ts";

type Names = Map<string, SimulatedBytes | Folder>;

class Folder {
  names: Names = new Map();
  readonly #durable: Names = new Map();
  /** Changes since the last sync of the folder, in order. */
  #changes: ((names: Names) => void)[] = [];

  change(change: (names: Names) => void): void {
    change(this.names);
    this.#changes.push(change);
  }

  /** Takes an entry from this or another folder, in one step that is durable once this folder is synced. */
  take(source: Folder, from: string, to: string): void {
    const entry = source.names.get(from)!;
    this.change((names) => {
      (names === this.#durable ? source.#durable : source.names).delete(from);
      names.set(to, entry);
    });
  }

  startSync(): Pick<SyncUnderWay, "complete"> {
    const asked = [...this.#changes];
    return {
      complete: () => {
        for (const change of asked) {
          if (this.#changes[0] !== change) continue;
          this.#changes.shift();
          change(this.#durable);
        }
      },
    };
  }

  crash(prng: Prng): void {
    const surviving = prng.pick([0, this.#changes.length, prng.between(0, this.#changes.length)]);
    for (const change of this.#changes.slice(0, surviving)) change(this.#durable);
    this.#changes = [];
    this.names = new Map(this.#durable);
    for (const entry of this.names.values()) entry.crash(prng);
  }
}

export class ReplayedFiles {
  readonly #root = new Folder();
  readonly #opened = new Map<number, SimulatedBytes | Folder>();
  readonly #syncs = new Map<number, Pick<SyncUnderWay, "complete">>();

  constructor(calls: readonly FileCall[]) {
    for (const [number, call] of calls.entries()) this.#make(number, call);
  }

  crash(seed: number): this {
    this.#root.crash(new Prng(seed));
    return this;
  }

  /** The contents of the files in a folder, by name. */
  contents(path = ""): ReadonlyMap<string, Uint8Array> {
    const entries = [...(this.#at(path) as Folder).names];
    return new Map(
      entries.flatMap(([name, entry]) => (entry instanceof SimulatedBytes ? [[name, entry.copy()]] : [])),
    );
  }

  /** Writes all files to a real folder, for code that reads files. */
  writeTo(path: string, folder: Folder = this.#root): void {
    mkdirSync(path, { recursive: true });
    for (const [name, entry] of folder.names) {
      if (entry instanceof Folder) this.writeTo(join(path, name), entry);
      else writeFileSync(join(path, name), entry.copy());
    }
  }

  #make(number: number, call: FileCall): void {
    switch (call.kind) {
      case "open": {
        const there = this.#at(call.path);
        if (there === undefined || call.truncates) this.#enter(call.path, new SimulatedBytes(512));
        this.#opened.set(number, this.#at(call.path)!);
        return;
      }
      case "write":
        (this.#opened.get(call.file) as SimulatedBytes).write(call.offset, call.bytes);
        return;
      case "sync":
        this.#syncs.set(number, this.#opened.get(call.file)!.startSync());
        return;
      case "synced":
        this.#syncs.get(call.begun)!.complete();
        return;
      case "makeFolder":
        this.#enter(call.path, new Folder());
        return;
      case "remove":
        this.#folderOf(call.path).change((names) => names.delete(basename(call.path)));
        return;
      case "link":
        this.#enter(call.to, this.#at(call.from)!);
        return;
      case "rename":
        this.#folderOf(call.to).take(this.#folderOf(call.from), basename(call.from), basename(call.to));
    }
  }

  #enter(path: string, entry: SimulatedBytes | Folder): void {
    this.#folderOf(path).change((names) => names.set(basename(path), entry));
  }

  #folderOf(path: string): Folder {
    return this.#at(dirname(path)) as Folder;
  }

  #at(path: string): SimulatedBytes | Folder | undefined {
    let entry: SimulatedBytes | Folder | undefined = this.#root;
    for (const name of path.split("/")) {
      if (name !== "" && name !== ".") entry = entry instanceof Folder ? entry.names.get(name) : undefined;
    }
    return entry;
  }
}
