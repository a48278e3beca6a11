/** Goal: the rules of src/database/SPEC.md. Method: an engine in memory with small limits, whose connection breaks. Real ones are in `test/integration`. */
import { promisify } from "node:util";
import * as fc from "fast-check";
import { afterEach, describe, expect, it, onTestFinished, vi } from "vitest";
import { notDone } from "../src/core/errors.ts";
import type { Disk } from "../src/journal/disk.ts";
import { nodeFaceClock } from "../src/platform/face-clock.ts";
import { runJournalTests } from "../src/testing/journals.ts";
import type { Head } from "../src/database/engine.ts";
import { LocalCopy } from "../src/database/local-copy.ts";
import { StoredFiles } from "../src/database/stored-files.ts";
import { DatabasePlace, journalIn, MemoryEngine } from "./support/database-place.ts";
import { isDatabaseUrl, openEngine } from "../src/database/url.ts";
import { HeadWatch } from "../src/database/watch.ts";
import { leaseMs, Writer } from "../src/database/writer.ts";
import { deepStrictEqual } from "node:assert";

afterEach(() => void vi.restoreAllMocks());

const part = { file: 1, part: 1, at: 0, length: 1, bytes: Uint8Array.of(7) };
const take = async (engine: MemoryEngine): Promise<Writer> => (await Writer.take(engine, engine.stored, {}))!;

function contents(disk: Disk): Record<string, string> {
  const entries = disk.list().map((name) => {
    const file = disk.open(name, "existing");
    const bytes = Buffer.alloc(file.byteLength());
    file.read(0, bytes);
    file.close();
    return [name, bytes.toString("base64")] as const;
  });
  return Object.fromEntries(entries);
}

describe("the acceptance tests for disks", () => {
  runJournalTests(
    it,
    journalIn(async () => new MemoryEngine()),
  );
});

describe("files", () => {
  it("E1: are loaded as they were at the last sync, after any writes, renames and removals", async () => {
    const step = fc.tuple(fc.nat(9), fc.constantFrom("a", "b", "c"), fc.nat(40), fc.nat(40), fc.nat(40));
    const property = fc.property(
      fc.array(step, { maxLength: 40 }),
      fc.constantFrom(1, 3000),
      async (steps, unit) => {
        const place = new DatabasePlace(new MemoryEngine());
        await place.crash();
        for (const [at, [kind, name, offset, filled, zeros]] of [
          ...steps,
          [0, "", 0, 0, 0] as const,
        ].entries()) {
          const disk = place.open();
          const isThere = disk.list().includes(name);
          if (kind === 0) {
            const before = contents(disk);
            await promisify(disk.syncDirectory.bind(disk))();
            await place.crash();
            deepStrictEqual(contents(place.open()), before);
          } else if (kind === 1 && isThere) disk.remove(name);
          else if (kind === 2 && isThere) disk.rename(name, `${name}${at}`);
          else
            disk
              .open(name, isThere ? "existing" : "create")
              .write(
                offset * unit,
                new Uint8Array((filled + zeros) * unit + 1).fill(at + 1, 0, filled * unit),
              );
        }
        await place.remove();
      },
    );
    await expect(fc.assert(property, { numRuns: 25 })).resolves.toBeUndefined();
  });

  it("take no more parts if they are written again and again, and none for zeros", async () => {
    const engine = new MemoryEngine();
    const files = new StoredFiles(await take(engine));
    const file = files.create("journal/a");
    for (const size of [10, 4, 100, 2, 5, 2, 25])
      for (let at = 0; at < 100; at += size) files.write(file, at, new Uint8Array(size).fill(1, 0, 2));
    await files.writer.release();
    // 160 parts were written. Up to 63 replaced ones may stay until the next load.
    expect(engine.rows.length).toBeLessThan(1 + 4 + 64);
    using copy = await LocalCopy.open(engine);
    await (await copy.loader.load(await take(engine))).writer.release();
    expect(engine.rows.slice(1).map(({ bytes }) => bytes.length)).toEqual([2, 2, 2, 2]);
  });
});

describe("a writer", () => {
  it("pitfall 77: E2: that another has replaced stores nothing, and says so", async () => {
    const engine = new MemoryEngine();
    const [old, next] = [await take(engine), await take(engine)];
    old.put(part);
    await expect(old.flush()).rejects.toMatchObject({ code: "DATA_LOCKED" });
    expect([engine.rows, old.holds, next.holds]).toEqual([[], false, true]);
    next.close();
  });

  it("E2: does not take over if the head has changed since it was seen", async () => {
    const engine = new MemoryEngine();
    const writer = await take(engine);
    const seen = engine.stored;
    await writer.flush();
    expect([await Writer.take(engine, seen, {}), engine.stored]).toEqual([undefined, writer.head]);
    writer.close();
  });

  it("E3: gets no lease from an answer that comes after it was closed, and fails the syncs that wait", async () => {
    const writer = await take(new MemoryEngine());
    const flushes = [writer.flush(), writer.flush()];
    writer.close();
    const ends = (await Promise.allSettled(flushes)).map(({ status }) => status);
    expect([ends, writer.holds]).toEqual([["fulfilled", "rejected"], false]);
  });

  it("E3: stops answering before a standby takes over, also if its machine slept", async () => {
    const clock = { ms: 0, sleptMs: 0 };
    vi.spyOn(performance, "now").mockImplementation(() => clock.ms);
    vi.spyOn(nodeFaceClock, "passedMs").mockImplementation(() => clock.ms + clock.sleptMs);
    const engine = new MemoryEngine();
    const [taking, watch] = [take(engine), new HeadWatch(engine)];
    // The database answers late.
    clock.ms = 1000;
    const writer = await taking;
    await watch.look();
    const at = (ms: number): boolean[] => [(clock.ms = ms) >= 0 && writer.holds, watch.isFree];
    expect([at(1001), at(leaseMs), at(999 + leaseMs), at(1000 + leaseMs)]).toEqual([
      [true, false],
      [false, false],
      [false, false],
      [false, true],
    ]);
    await writer.flush();
    expect(writer.holds).toBe(true);
    clock.sleptMs = leaseMs;
    expect(writer.holds).toBe(false);
    writer.close();
  });

  it("E3: stops holding the lease as soon as it sends the release", async () => {
    const writer = await take(new MemoryEngine());
    const releasing = writer.release();
    expect(writer.holds).toBe(false);
    await releasing;
  });

  it("E4: finds out what became of a transaction whose connection broke", async () => {
    const engine = new MemoryEngine();
    const writer = await take(engine);
    for (const fate of ["answerLost", "lost"] as const) {
      engine.fates.push(fate);
      writer.put({ ...part, part: writer.head.number });
      await writer.flush();
    }
    expect([engine.stored?.number, engine.rows.length]).toEqual([3, 2]);
    // Another takes over with the very number that the lost transaction had.
    engine.fates.push("lost");
    const [flushing, other] = [writer.flush(), take(engine)];
    await expect(flushing).rejects.toMatchObject({ code: "DATA_LOCKED" });
    (await other).close();
  });

  it("sends nothing more if it is closed between two attempts", async () => {
    const engine = new MemoryEngine();
    const writer = await take(engine);
    const commit = vi.spyOn(engine, "commit").mockImplementationOnce(async () => {
      process.nextTick(() => writer.close());
      throw notDone("CANNOT_CONNECT", "The connection broke.", "");
    });
    await expect(writer.flush()).rejects.toMatchObject({ code: "CLOSED" });
    expect(commit).toHaveBeenCalledOnce();
  });

  it("E4: goes on retrying after its process stood still, and gives up after 3 s of waiting", async () => {
    vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
    onTestFinished(() => void vi.useRealTimers());
    const engine = new MemoryEngine();
    engine.fates.push("answerLost");
    const taking = take(engine);
    // After a stall, the overdue timers run first. An engine's own timeout then drops the answer.
    vi.runOnlyPendingTimers();
    const writer = await taking;
    await writer.flush();
    vi.spyOn(engine, "commit").mockReturnValue(new Promise(() => {}));
    const flushing = writer.flush();
    await Promise.allSettled([flushing, vi.advanceTimersByTimeAsync(3000)]);
    await expect(flushing).rejects.toMatchObject({ code: "CANNOT_CONNECT" });
  });

  it("E4: counts a transaction that it only found there once a later commit is confirmed", async () => {
    const engine = new MemoryEngine();
    const writer = await take(engine);
    const commit = vi.spyOn(engine, "commit");
    engine.fates.push("answerLost");
    await writer.flush();
    expect(commit.mock.settledResults.at(-1)).toEqual({ type: "fulfilled", value: true });
    writer.close();
  });
});

it("E5: a database that went back in time is refused, even by a new replica that never saw it", async () => {
  const engine = new MemoryEngine();
  const [writer, watch] = [await take(engine), new HeadWatch(engine)];
  const yesterday = engine.stored;
  await writer.release();
  await watch.look();
  engine.stored = yesterday;
  await expect(watch.look()).rejects.toMatchObject({ code: "DIVERGED" });
  await expect(new HeadWatch(engine).look()).rejects.toThrow(
    "it had transaction 2 of epoch 1, and then 1 of epoch 1",
  );
});

describe("E5: a watch that has missed takeovers", () => {
  /** The watch sees transaction 3. Then the database loses some, and each new writer adds four. */
  async function lookAfter(lostCount: number, takeovers: readonly Partial<Head>[]): Promise<unknown> {
    const engine = new MemoryEngine();
    const [writer, watch] = [await take(engine), new HeadWatch(engine)];
    await writer.flush();
    await writer.release();
    await watch.look();
    engine.stored = { ...writer.head, number: writer.head.number - lostCount };
    for (const fields of takeovers) {
      const next = (await Writer.take(engine, engine.stored, fields))!;
      await next.flush();
      await next.flush();
      await next.release();
    }
    await watch.look().catch(() => {});
    return new HeadWatch(engine).look();
  }

  it.each([1, 2, 4])(
    "notices a lost transaction, though %i writers have passed its number",
    async (count) => {
      const takeovers = Array.from({ length: count }, () => ({}));
      await expect(lookAfter(1, takeovers)).rejects.toMatchObject({ code: "DIVERGED" });
      await expect(lookAfter(0, takeovers)).resolves.toMatchObject({ epoch: 1 + count });
    },
  );

  it("accepts a recovery, and a writer that names no takeovers", async () => {
    await expect(lookAfter(1, [{ epoch: 1e12, number: 1e15 }, {}])).resolves.toBeDefined();
    await expect(lookAfter(0, [{}, { writer: "0a1b" }])).resolves.toBeDefined();
    await expect(lookAfter(0, [{ writer: "0a1b" }, {}])).resolves.toBeDefined();
  });
});

it("a URL is named without its secrets, and refused with the cause", async () => {
  for (const [url, name] of [
    [" PostgreSQL://ann:p@ss@db:5432/app?sslpassword=secret&folder=b\n", "postgresql://db:5432/app?folder=b"],
    ["postgres://db/app?user=ann@corp&password=p@ss&application_name=a@b", "postgres://db/app"],
    ["jdbc:postgresql://db/app?ApplicationName=a@b&passfile=/home/a@b/.pgpass", "postgresql://db/app"],
    ["etcd://ann:secret@a:1,b/jobs/", "etcd://a:1,b/jobs"],
    ['"postgres://ann:a#b@db/app/?Folder=b"', "postgres://db/app?folder=b"],
    ["jdbc:postgresql://db/app?password=secret", "postgresql://db/app"],
  ]) {
    expect(isDatabaseUrl(url)).toBe(true);
    const engine = await openEngine(url!);
    expect(engine.name).toBe(name);
    await engine.close();
  }
  for (const [url, cause] of [
    ["mysql://db", "mysql://"],
    ["postgres://ann:a/secret@db/app", "%2F"],
    ["postgres://ann:a@b/secret@db/app", "%2F"],
    ["postgres://ann:a@b?secret@db/app", "%2F"],
    ["postgres://ann:a@secret?b=c@db/app", "%2F"],
    ["postgres://ann:9/secret?b=c@db/app", "%2F"],
    ["postgres://ann:9%absecret@db/app", "%25"],
    ["etcd://ann:9%absecret@db", "%25"],
    ["postgres://db/app&password=secret", "?option"],
    ["postgres:/ann:secret@db", "postgres://"],
    ["host=db password=secret", "postgres://"],
    ["port=5432 host=db password=secret", "postgres://"],
    ["Host=db;Password=secret", "postgres://"],
    ["Server=db;User Id=ann;Password=secret", "postgres://"],
    ["DATABASE_URL=postgres://ann:secret@db", "postgres://"],
    ["postgresql+psycopg_async://ann:secret@db", "postgres://"],
    ["postgres://a,b/app", "one host"],
    ["postgres://db/app?ssl=require", "sslmode"],
    ["postgres://db/app?foldr=b", "mean folder"],
    ["postgres://db/app?sslrootcert=/nowhere", "ENOENT"],
    ["etcds://a?cacert=/nowhere", "ENOENT"],
    ["etcd://a?folder=x/y", "not a name"],
    ["etcd://a?quote=1", "option"],
  ])
    await expect(openEngine(url!)).rejects.toSatisfy(
      (error: Error & { hint: string }) =>
        isDatabaseUrl(url) &&
        `${error.message} ${error.hint}`.includes(cause!) &&
        !error.message.includes("secret"),
    );
});
