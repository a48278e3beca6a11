/** Lets a packed release write what its users may have stored: data folders, keys, backups, certificates. */
import { Workplace } from "../cli/harness.ts";
import { freePort } from "../support/ports.ts";
import { packFolder } from "./packed-folder.ts";
import { releasedFile, releasedPackage, releasedProgram } from "./released-program.ts";
import { runClient, storedFolders } from "./stored.ts";

export async function packStored(release: string): Promise<void> {
  for (const name of storedFolders) {
    // oxlint-disable-next-line no-await-in-loop -- each uses the current folder of this process
    await writeAndPack(release, name);
  }
}

async function writeAndPack(release: string, name: (typeof storedFolders)[number]): Promise<void> {
  await using place = new Workplace(releasedProgram(release));
  const port = await freePort(4);
  const quorate = async (...args: readonly string[]): Promise<void> => {
    await place.json(args);
  };
  if (name === "keys") {
    const agents = ["a", "b", "c"].map((id, at) => `${id}=127.0.0.1:${port + at}`);
    await quorate("init", ...agents, "--data", ".quorate", "--keys", "keys");
    await quorate("keys", "--client", "ann");
    await quorate("up", "--detach");
  } else {
    const count = name === "pbft" ? "4" : "3";
    await quorate("up", "--detach", "--mechanism", name, "--agents", count, "--port", String(port));
  }
  runClient(release, "fill", place.folder, releasedPackage(release));
  if (name === "pbft") await quorate("cert", "get", "model", "--out", "model.cert");
  else await quorate("backup", "group.backup");
  await quorate("down");
  const isStored = (path: string): boolean => !/node_modules|program\.mjs|\.log$/.test(path);
  packFolder(place.folder, releasedFile(release, `${name}.br`), isStored);
}
