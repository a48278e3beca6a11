/** `quorate service`: a unit for systemd or launchd that keeps an agent running. */
import { execFileSync } from "node:child_process";
import { existsSync, readFileSync, statSync } from "node:fs";
import { basename, dirname, resolve } from "node:path";

import type { Command } from "commander";

import { replaceFileDurably } from "../../files/durable-file.ts";
import { shellQuoted } from "../../core/shell-quoted.ts";
import { lockHolder } from "../../files/folder-lock.ts";
import { agentCommand, type AgentOptions, checkedAgent } from "./agent.ts";
import { agentNodeFlags } from "../cluster/agent-process.ts";
import { readAgentFolder } from "../cluster/cluster-folder.ts";
import type { CommandContext } from "../context.ts";
import { exitCodes, refusal, usageFailure } from "../failure.ts";
import { NearestOption, newCommand } from "../options.ts";
import { mainFile } from "../package-root.ts";
import { dataFolders } from "../places.ts";

interface ServiceOptions {
  readonly data?: string;
  readonly write?: true;
  readonly force?: true;
}

export interface Service {
  readonly id: string;
  readonly dataFolder: string;
  /** The program and its arguments. */
  readonly command: readonly string[];
  readonly user: string;
}

/** A file for a service manager, and the commands that register it. */
interface Installation {
  readonly file: string;
  readonly text: string;
  readonly commands: readonly string[];
  readonly log: string;
}

const restartSeconds = 5;
/** An agent hands over leadership and syncs its journal, mostly within a second. A kill loses nothing that it acknowledged. */
const stopSeconds = 10;
/** More than its clients, peers and files need. */
const filesMax = 65_536;
const keepBoth = "To keep both agents, give this unit another name.";

export function serviceCommand(context: CommandContext): Command {
  const command = newCommand("service", "print a unit for systemd or launchd that keeps an agent running", [
    "quorate service --data .quorate/agent_1",
    "quorate service --data .quorate/agent_1 -- --election-priority 80",
  ])
    .argument("[options...]", "after --: options for `quorate agent`")
    .addOption(new NearestOption())
    .option("--write", "write the file where it belongs, which root may do")
    .option("--force", "with --write: replace an existing file");
  return context.act(command, async (given: readonly string[], { data, write, force }: ServiceOptions) => {
    const [dataFolder = "", ...others] = dataFolders(data);
    if (others.length > 0) {
      const all = [dataFolder, ...others].join(", ");
      throw usageFailure("There are several agents, and each is a service.", `Name one with --data: ${all}`);
    }
    const options = agentOptions(given, dataFolder, context);
    const { file, text, commands, log } = installationOf(serviceOf(dataFolder, options));
    const again = ["quorate", "service", "--data", dataFolder, ...(given.length > 0 ? ["--", ...given] : [])];
    const pipe = `${again.map(shellQuoted).join(" ")} | sudo tee ${file}`;
    if (write === true) writeUnit(file, text, force === true, pipe);
    const folder = resolve(dataFolder);
    const stop = ["quorate", "down", basename(folder), "--data", dirname(folder)].map(shellQuoted).join(" ");
    // Otherwise the service finds its folder in use, and stays down.
    const isInUse = (await lockHolder(folder)) !== undefined;
    const todo = [...(write === true ? [] : [pipe]), ...(isInUse ? [stop] : []), ...commands];
    if (context.json) {
      context.result({ file, text, commands: todo, log }, []);
      return;
    }
    if (write !== true) context.printers.out.raw(text);
    // Not part of the file, so that it can be piped.
    const { err } = context.printers;
    err.line(write === true ? `${file} is written. Start the agent:` : `\nThis belongs in ${file}:`);
    for (const line of todo) err.line(`  ${line}`);
    err.line(`Its log: ${log}`);
    if (isForOtherFolder(file, text))
      err.line(`Careful: ${file} exists, for another data folder. ${keepBoth}`);
  });
}

/** Units are named after their agent, and each project has an `agent_1`. */
export function isForOtherFolder(file: string, text: string): boolean {
  const folderIn = (unit: string) => /^(?:RequiresMountsFor=|<key>StandardErrorPath<).*/m.exec(unit)?.[0];
  try {
    // `tee` may have emptied it just now.
    return ![undefined, folderIn(text)].includes(folderIn(readFileSync(file, "utf8")));
  } catch {
    return false;
  }
}

/** Checks the options now, because a service that ends at once is harder to notice. */
function agentOptions(given: readonly string[], data: string, context: CommandContext): readonly string[] {
  const agent = agentCommand(context)
    .exitOverride()
    .configureOutput({ outputError: () => {} });
  const { operands, unknown } = agent.parseOptions([...given]);
  const [wrong] = [...unknown, ...operands];
  if (wrong !== undefined)
    throw usageFailure(`${wrong} is not an option of quorate agent.`, "See quorate agent --help.");
  if (agent.getOptionValueSource("data") === "cli")
    throw usageFailure("The service sets --data itself.", "Name the data folder before the two dashes.");
  if (agent.getOptionValue("keys") === "")
    throw usageFailure("--keys: the name is empty.", "Name a file of keys.");
  checkedAgent({ ...agent.opts<AgentOptions>(), data });
  // A service runs in another folder.
  return given
    .flatMap((text) => /^(--keys)=(.*)$/s.exec(text)?.slice(1) ?? text)
    .map((text, at, words) => (words[at - 1] === "--keys" ? resolve(text) : text));
}

function serviceOf(dataFolder: string, options: readonly string[]): Service {
  const path = resolve(dataFolder);
  return {
    id: readAgentFolder(path).id,
    dataFolder: path,
    command: [process.execPath, ...agentNodeFlags, mainFile, "agent", "--data", path, ...options],
    user: ownerOf(path),
  };
}

/** An agent can use only its own user's files. So it runs as the owner of its folder, although root installs the unit. */
function ownerOf(path: string): string {
  const uid = String(statSync(path).uid);
  try {
    return execFileSync("id", ["-un", uid], { encoding: "utf8", stdio: ["ignore", "pipe", "ignore"] }).trim();
  } catch {
    return uid;
  }
}

function installationOf(service: Service): Installation {
  const { id, dataFolder } = service;
  if (process.platform === "linux") {
    const name = `quorate-${id}`;
    return {
      file: `/etc/systemd/system/${name}.service`,
      text: systemdUnit(service),
      commands: ["sudo systemctl daemon-reload", `sudo systemctl enable --now ${name}`],
      log: `journalctl -u ${name}`,
    };
  }
  if (process.platform === "darwin") {
    const file = `/Library/LaunchDaemons/quorate.${id}.plist`;
    return {
      file,
      text: launchdPlist(service),
      commands: [`sudo launchctl bootstrap system ${file}`],
      log: shellQuoted(`${dataFolder}.log`),
    };
  }
  throw refusal(
    "NO_SUCH_PROGRAM",
    "Units are made for systemd and launchd, which this system does not have.",
    `Have its service manager run: quorate agent --data ${shellQuoted(dataFolder)}`,
  );
}

function writeUnit(file: string, text: string, replace: boolean, instead: string): void {
  if (existsSync(file) && !replace) {
    const warning = isForOtherFolder(file, text) ? `It is for another data folder. ${keepBoth} ` : "";
    throw refusal("DATA_EXISTS", `${file} exists.`, `${warning}--force replaces it. Nothing was changed.`);
  }
  try {
    replaceFileDurably(file, text, 0o644);
  } catch (error) {
    if (!["EACCES", "EPERM"].includes((error as NodeJS.ErrnoException).code ?? "")) throw error;
    throw refusal("DENIED", `This user may not write ${file}.`, `Let root do it: ${instead}`);
  }
}

export function systemdUnit({ id, dataFolder, command: [program = "", ...rest], user }: Service): string {
  // systemd reads the escapes of JSON. A % begins a specifier, and in arguments a $ begins a variable.
  const word = (text: string): string => JSON.stringify(text).replaceAll("%", "%%");
  const words = [word(program), ...rest.map((text) => word(text).replaceAll("$", "$$$$"))];
  return `[Unit]
Description=Quorate agent ${id}
Wants=network-online.target
After=network-online.target
RequiresMountsFor=${word(dataFolder)}

[Service]
User=${user}
ExecStart=${words.join(" ")}
Restart=on-failure
RestartSec=${restartSeconds}
# Its data or disk can't be used, or another process has its folder or port: that needs a person.
RestartPreventExitStatus=${exitCodes.failed}
TimeoutStopSec=${stopSeconds}
LimitNOFILE=${filesMax}

[Install]
WantedBy=multi-user.target
`;
}

/** launchd skips the restart only after exit code 0, so this wrapper turns exit code 1 into 0. It forwards SIGTERM. */
const launchdWrapper = `trap 'kill $!' TERM
"$@" &
wait $!; code=$?
while kill -0 $! 2>/dev/null; do wait $!; code=$?; done
[ $code = ${exitCodes.failed} ] || exit $code`;

export function launchdPlist({ id, dataFolder, command, user }: Service): string {
  const word = (text: string): string =>
    `<string>${text.replaceAll("&", "&amp;").replaceAll("<", "&lt;").replaceAll(">", "&gt;")}</string>`;
  const words = ["/bin/sh", "-c", launchdWrapper, "quorate", ...command];
  return `<?xml version="1.0" encoding="UTF-8"?>
<!DOCTYPE plist PUBLIC "-//Apple//DTD PLIST 1.0//EN" "http://www.apple.com/DTDs/PropertyList-1.0.dtd">
<plist version="1.0">
<dict>
<key>Label</key> ${word(`quorate.${id}`)}
<key>UserName</key> ${word(user)}
<key>ProgramArguments</key>
<array>
${words.map(word).join("\n")}
</array>
<key>RunAtLoad</key> <true/>
<key>KeepAlive</key> <dict><key>SuccessfulExit</key> <false/></dict>
<key>ThrottleInterval</key> <integer>${restartSeconds}</integer>
<key>ExitTimeOut</key> <integer>${stopSeconds}</integer>
<key>SoftResourceLimits</key> <dict><key>NumberOfFiles</key> <integer>${filesMax}</integer></dict>
<key>StandardErrorPath</key> ${word(`${dataFolder}.log`)}
</dict>
</plist>
`;
}
