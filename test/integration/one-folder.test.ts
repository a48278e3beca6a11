/**
 * One data folder that two containers have mounted at different paths: neither sees the other's path or processes. Needs `unshare`, so it runs
 * only as root, and only if the machine allows it.
 */
import { spawn, spawnSync, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { describe, expect, onTestFinished, test } from "vitest";
import { newClusterId } from "../../src/files/cluster-id.ts";
import { createDataFolder, DataFolder } from "../../src/files/data-folder.ts";
import { releasedPackage, releases } from "../released/released-program.ts";
import { Child } from "../support/child.ts";
import { compiled } from "../support/compiled.ts";
import { temporaryFolder } from "../support/runtime.ts";

const namespaces = ["--mount", "--pid", "--net", "--fork", "--kill-child", "--mount-proc"];
const canUnshare = spawnSync("unshare", [...namespaces, "true"]).status === 0;

interface Places {
  readonly host: string;
  /** The path in containers. */
  readonly volume: string;
}

function sharedFolder(): Places {
  const parent = temporaryFolder();
  const places = { host: join(parent, "host"), volume: join(parent, "volume") };
  // With the first rules, because an earlier release opens no other clusters.
  createDataFolder(join(places.host, "agent_1"), { agent: "agent_1", cluster: newClusterId(1) });
  mkdirSync(places.volume);
  return places;
}

const today = compiled(new URL("../support/hold-lock.ts", import.meta.url));

/** Opens the folder in a container. `said`: `open`, or the error code. `first`: a command that prepares the container. */
async function inContainer(
  { host, volume }: Places,
  { first = "true", script: opening = today } = {},
): Promise<{ said: string; container: ChildProcess }> {
  const program = `"${process.execPath}" "${opening}"`;
  const script = `${first} && mount --bind ${host} ${volume} && mount -t tmpfs none ${host} && exec ${program} ${volume}/agent_1`;
  const container = spawn("unshare", [...namespaces, "sh", "-c", script], {
    stdio: ["ignore", "pipe", "inherit"],
  });
  onTestFinished(async () => end(container));
  const [said] = (await once(createInterface(container.stdout), "line")) as [string];
  return { said, container };
}

async function end(container: ChildProcess): Promise<void> {
  if (container.exitCode !== null || container.signalCode !== null) return;
  const ended = once(container, "exit");
  container.kill("SIGKILL");
  await ended;
}

async function onHost({ host }: Places): Promise<{ said: string; holder: Child }> {
  const holder = new Child("./hold-lock.ts", join(host, "agent_1"));
  return { said: await holder.line(), holder };
}

/** Does the same as `hold-lock.ts`, with an earlier release. */
function holdLockOf(release: string, { host }: Places): string {
  const path = join(host, "..", `${release}.mjs`);
  const text = `
    import { Agent } from "${releasedPackage(release)}/dist/index.js";
    const [dataDir] = process.argv.slice(2);
    const opened = Agent.start({ id: "agent_1", dataDir, listen: "127.0.0.1:0" });
    console.log(await opened.then(() => "open", ({ code }) => code));`;
  writeFileSync(path, text);
  return path;
}

describe.runIf(canUnshare)("a folder that containers share", { timeout: 60_000 }, () => {
  test("belongs to one process, in whatever order they start and even while it is suspended; and is free once that one was killed", async () => {
    const places = sharedFolder();
    const { said, holder } = await onHost(places);
    expect(said).toBe("open");
    expect((await inContainer(places)).said).toBe("DATA_LOCKED");
    holder.signal("SIGSTOP");
    expect((await inContainer(places)).said).toBe("DATA_LOCKED");
    await holder.kill("SIGKILL");

    const { said: next, container } = await inContainer(places);
    expect(next).toBe("open");
    expect((await onHost(places)).said).toBe("DATA_LOCKED");
    expect((await inContainer(places)).said).toBe("DATA_LOCKED");
    await end(container);
    expect((await onHost(places)).said).toBe("open");
  });

  test.each(releases)("belongs to one process even if the other one runs release %s", async (release) => {
    const places = sharedFolder();
    const script = holdLockOf(release, places);
    const { said, holder } = await onHost(places);
    expect(said).toBe("open");
    expect((await inContainer(places, { script })).said).toBe("DATA_LOCKED");
    await holder.kill("SIGKILL");
    // After a kill, only the current program can open the folder. When it closes, it releases it for the old program, too.
    (await DataFolder.open(join(places.host, "agent_1"))).close();
    const { said: next } = await inContainer(places, { script });
    expect(next).toBe("open");
    expect((await onHost(places)).said).toBe("DATA_LOCKED");
    expect((await inContainer(places)).said).toBe("DATA_LOCKED");
  });

  test("is free for another kernel only after its holder was silent for ten seconds", async () => {
    const places = sharedFolder();
    const { said, holder } = await onHost(places);
    expect(said).toBe("open");
    // Sockets of another kernel refuse connections. So do sockets seen through an overlay, where all other files look the same.
    const other = join(places.host, "..", "kernel");
    writeFileSync(other, "00000000-0000-4000-8000-000000000000\n");
    const layers = join(places.host, "..", "layers");
    const first = [
      `mkdir -p ${layers}`,
      `mount -t tmpfs none ${layers}`,
      `mkdir ${layers}/upper ${layers}/work`,
      `mount --bind ${other} /proc/sys/kernel/random/boot_id`,
      `mount -t overlay overlay -o lowerdir=${places.host},upperdir=${layers}/upper,workdir=${layers}/work ${places.host}`,
    ].join(" && ");
    expect((await inContainer(places, { first })).said).toBe("DATA_LOCKED");
    holder.signal("SIGSTOP");
    expect((await inContainer(places, { first })).said).toBe("open");
  });
});
