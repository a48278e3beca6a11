/** Goal: an empty folder is filled in place, by one creator, and never over data. Method: real folders, and replayed power failures. */
import {
  chmodSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { expectWholeOrAsBefore } from "../../test/support/power-failures.ts";
import { failure, temporaryFolder } from "../../test/support/runtime.ts";
import type { QuorateError } from "../core/errors.ts";
import { createDataFolder, readIdentity, readKey, requireJournal } from "./data-folder.ts";
import { NewFolder } from "./new-folder.ts";
import { whileFailing } from "./test-failing.ts";

const create = (path: string): unknown => createDataFolder(path, { agent: "a" });

function drafted(path: string, name: string): NewFolder {
  const folder = new NewFolder(path);
  folder.begin();
  writeFileSync(join(folder.draft, name), "");
  return folder;
}

test("an empty volume stays the same folder, and becomes private", () => {
  const path = temporaryFolder();
  chmodSync(path, 0o755);
  mkdirSync(join(path, "lost+found"));
  const { ino } = statSync(path);
  create(path);
  expect(statSync(path)).toMatchObject({ ino, mode: 0o40700 });
  expect(statSync(join(path, "key.pem")).mode & 0o777).toBe(0o600);
  expect(readdirSync(path).toSorted()).toEqual([
    "identity.json",
    "journal",
    "key.pem",
    "lost+found",
    "snapshots",
  ]);
});

test("a folder that only the Finder has written to counts as empty", () => {
  const path = temporaryFolder();
  writeFileSync(join(path, ".DS_Store"), "");
  create(path);
  expect(readdirSync(path)).toContain("identity.json");
});

test.each([".", ".new-claim", ".new-chosen"])(
  "a creator leaves nothing if another has its entries in %s",
  (where) => {
    const path = temporaryFolder();
    const late = drafted(path, "late");
    mkdirSync(join(path, where, "first"), { recursive: true });
    expect(() => {
      try {
        late.finish();
      } catch (error) {
        throw late.abandon(error);
      }
    }).toThrow(/already exists|half made/);
    const names = readdirSync(path, { recursive: true }).join();
    expect(names).toContain("first");
    expect(names).not.toContain("late");
  },
);

test("on Windows, too, a late creator hears that the folder exists", () => {
  const path = join(temporaryFolder(), "new");
  const late = drafted(path, "late");
  const refusal = Object.assign(new Error("EPERM"), { code: "EPERM", syscall: "rename" });
  expect(late.abandon(refusal)).toMatchObject({ code: "DENIED" });
  create(path);
  expect(late.abandon(refusal)).toMatchObject({ code: "DATA_EXISTS" });
});

test.runIf(process.platform !== "win32")(
  "after a power failure it is complete, vacant, or says what to remove",
  async () => {
    const tried = new Set<string>();
    const found = (path: string): string => {
      if (existsSync(join(path, "identity.json"))) {
        readKey(path, readIdentity(path));
        requireJournal(path);
        return "complete";
      }
      // Most failures leave the same names, and a retry is slow.
      const left = readdirSync(path).join();
      if (tried.has(left)) return "retried";
      tried.add(left);
      try {
        create(path);
      } catch (error) {
        const names = (error as QuorateError).hint.split("remove from it: ")[1]!.split(" ");
        for (const name of names) rmSync(join(path, name), { recursive: true });
        create(path);
      }
      // A later copy may get the same path.
      rmSync(path, { recursive: true });
      return "retried";
    };
    await expectWholeOrAsBefore({ work: create, found });
  },
);

test.each<[string, (path: string) => unknown]>([
  ["by itself", () => {}],
  ["beside its emptied draft", (path) => mkdirSync(join(path, ".new-chosen"))],
  ["beside the draft of a late creator", (path) => create(join(path, ".new-claim"))],
])("data that lost its identity is not taken for leftovers, %s", async (_, leave) => {
  const path = temporaryFolder();
  create(path);
  leave(path);
  rmSync(join(path, "identity.json"));
  const key = readFileSync(join(path, "key.pem"));
  const { code, hint } = await failure(() => create(path));
  expect(code).toBe("DATA_EXISTS");
  expect(hint).not.toContain("remove");
  expect(readFileSync(join(path, "key.pem"))).toEqual(key);
});

test.runIf(process.platform !== "win32")(
  "a file system without permissions is not blamed on the folder's owner",
  () => {
    const path = temporaryFolder();
    expect(() => whileFailing("chmodSync", "EPERM", () => create(path))).toThrow("can't be used: EPERM");
  },
);
