/**
 * Goal: every command explains itself, and a wrong command line gets one line that says what is wrong and one that says what to do.
 * Method: the program in this process, with text buffers instead of a terminal.
 */
import { readFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, describe, expect, test } from "vitest";

import { CommandContext } from "../../src/cli/context.ts";
import { createProgram, run } from "../../src/cli/program.ts";
import { root } from "./harness.ts";

// The user may have agents in the repository or above it.
process.chdir(tmpdir());
afterAll(() => process.chdir(root));

async function quorate(...argv: readonly string[]): Promise<{ code: number; out: string; err: string }> {
  let out = "";
  let err = "";
  const world = {
    out: { write: (text: string) => (out += text), columns: 100 },
    err: { write: (text: string) => (err += text) },
    environment: {},
  };
  const code = await run(argv, world, new AbortController().signal);
  return { code, out, err };
}

/** Every command and subcommand, as typed. */
async function commandLines(): Promise<string[][]> {
  const silent = { write: () => true };
  const world = { out: silent, err: silent, environment: {} };
  const program = await createProgram(new CommandContext(world, new AbortController().signal), []);
  return program.commands.flatMap((command) => [
    [command.name()],
    ...command.commands.map((inner) => [command.name(), inner.name()]),
  ]);
}

const everyLine = await commandLines();

describe("help", () => {
  test("the program lists its commands in groups, and what the exit codes mean", async () => {
    const { code, out, err } = await quorate("--help");
    expect(code).toBe(0);
    expect(err).toBe("");
    for (const title of ["Run agents:", "Use a group:", "Check and repair:", "Exit codes:"])
      expect(out).toContain(title);
    for (const name of [
      "up",
      "agent",
      "init",
      "status",
      "put",
      "get",
      "cas",
      "transact",
      "watch",
      "queue",
      "propose",
      "transfer",
      "backup",
      "restore",
      "doctor",
      "journal",
      "sim",
      "tour",
    ]) {
      expect(out).toMatch(new RegExp(`^  ${name}\\b`, "m"));
    }
    expect(out).toContain("3  unknown");
  });

  test("the list of commands fits a terminal of 80 columns", async () => {
    let text = "";
    const out = { write: (more: string) => (text += more), columns: 80 };
    await run(["--help"], { out, err: out, environment: {} }, new AbortController().signal);
    expect(text.split("Exit codes:")[0]).not.toMatch(/.{81}/);
  });

  test("the guide lists the same exit codes", () => {
    const guide = readFileSync(join(root, "docs/cli.md"), "utf8");
    for (const code of ["0", "1", "2", "3", "130"]) expect(guide).toContain(`| ${code} |`);
  });

  test.each(everyLine.map((words) => [words.join(" "), words] as const))(
    "quorate %s --help explains itself",
    async (name, words) => {
      const { code, out } = await quorate(...words, "--help");
      expect(code).toBe(0);
      expect(out).toContain(`Usage: quorate ${name}`);
      expect(out).toContain("--json");
      // Fits the terminal's width, except for examples, which must stay on one line.
      const [explanation = ""] = out.split("\nExamples:");
      expect(Math.max(...explanation.split("\n").map((line) => line.length))).toBeLessThanOrEqual(100);
    },
  );

  test("every command is in the guide", () => {
    const guide = readFileSync(join(root, "docs/cli.md"), "utf8");
    for (const words of everyLine) expect(guide).toContain(`quorate ${words.join(" ")}`);
  });

  test("the complete text of put --help", async () => {
    const { out } = await quorate("put", "--help");
    expect(out).toMatchInlineSnapshot(`
      "Usage: quorate put|set [options] <key> [value]

      set a key; done once it is on a majority of disks

      Arguments:
        key                  the key
        value                JSON; anything else is taken as text

      Options:
        --json               print JSON instead of text
        --file <path>        read the value from this file; - is stdin
        --stdin              read the value from stdin
        --text               always a text, also if it reads as a number or as JSON
        --request-id <id>    a retry with the same id is applied once and gets the first answer
        --data <folder>      folder of \`quorate up\`, one agent's data folder, or a database's URL
                             (default: QUORATE_DATA, or the nearest .quorate)
        --agent <host:port>  talk to this agent instead; repeat it to name fallbacks (default: those of
                             --data)
        --keys <file>        your keys, needed for agents on other machines; see \`quorate keys\` (default:
                             those of --data)
        --timeout <time>     how long to wait for an answer: 500ms, 10s, 5m (default: 5s)
        -h, --help           display help for command

      Examples:
        $ quorate put model v42
        $ quorate put limits '{"tokens": 4096}'
        $ quorate put order 0017 --text     # a text, whatever it looks like
        $ quorate put notes --file notes.txt
      "
    `);
  });

  test("a default is shown once, as a user would type it", async () => {
    for (const name of ["lock", "once"]) {
      const { out } = await quorate(name, "--help");
      const text = out.replaceAll(/\s+/g, " ");
      expect(text).toMatch(/--wait <time> [^-]*\(default: no limit\) --/);
      expect(text).toContain("silent for this long (default: 10s)");
    }
  });

  test("help works as a command, too", async () => {
    expect(await quorate("help")).toEqual({ ...(await quorate("--help")), code: 0 });
    expect((await quorate("help", "put")).out).toBe((await quorate("put", "--help")).out);
  });

  test("only the named command is loaded, except for completion", async () => {
    const silent = { write: () => true };
    const world = { out: silent, err: silent, environment: {} };
    const context = new CommandContext(world, new AbortController().signal);
    for (const name of new Set(everyLine.map(([word = ""]) => word))) {
      // oxlint-disable-next-line no-await-in-loop -- each loads what the next one needs, too
      const { commands } = await createProgram(context, ["--json", name, "status"]);
      const names = commands.map((command) => command.name());
      // `completion` needs all commands.
      expect(names.length === 1).toBe(name !== "completion");
      expect(names).toContain(name);
    }
    const { commands } = await createProgram(context, ["rm", "key"]);
    expect(commands.map((command) => [command.name(), ...command.aliases()])).toEqual([
      ["delete", "rm", "del"],
    ]);
  });

  test("the version is the package's", async () => {
    const { version } = JSON.parse(readFileSync(join(root, "package.json"), "utf8")) as { version: string };
    expect((await quorate("--version")).out).toBe(`${version}\n`);
  });
});

describe("a wrong command line", () => {
  test.each([
    ["a mistyped command", ["stauts"], "Unknown command 'stauts'.", "Did you mean status?"],
    ["a mistyped option", ["put", "k", "v", "--jsno"], "Unknown option '--jsno'.", "Did you mean --json?"],
    ["one of the default subcommand", ["members", "--flet"], "'--flet'", "Did you mean --fleet?"],
    [
      "a mistyped subcommand",
      ["queue", "enqeue", "m", "x"],
      "no command 'queue enqeue'",
      "Did you mean enqueue?",
    ],
    ["the same without a default", ["attest", "verfy"], "no command 'attest verfy'", "Did you mean verify?"],
    ["an option before its command", ["--data=d", "ls"], "--data comes before", "after ls"],
    ["the same for a subcommand", ["gates", "--timeout", "3s", "approve", "g"], "--timeout", "after approve"],
    ["a value that is also a subcommand", ["members", "--timeout", "list"], "like 500ms", "--help"],
    [
      "a journal in a database",
      ["journal", "check", "--data", "postgres://u:pw@127.0.0.1:26790/d"],
      "not for a data folder in a database",
      "on a disk",
    ],
    ["an option of other programs", ["get", "k", "--host", "h"], "'--host'", "Did you mean --agent?"],
    ["the same with its value", ["up", "--nodes=3"], "'--nodes'", "Did you mean --agents?"],
    ["a command without a similar one", ["resolve"], "'resolve'", "--help lists the commands"],
    ["no folder to create", ["init"], "not named", "quorate up"],
    [
      "an unknown subcommand",
      ["leases", "x", "--as", "ann"],
      "no command 'leases x'",
      "There are: list, end.",
    ],
    [
      "an option of the command to run, without --",
      ["lock", "deploy", "ls", "-la"],
      "-la is not an option",
      "<name> -- <command...>",
    ],
    [
      "the same for queue work",
      ["queue", "work", "mail", "sh", "-c", "x"],
      "-c is not an option",
      "<queue> -- <command...>",
    ],
    ["a time without its unit", ["lock", "deploy", "--wait", "3", "--", "ls"], "with its unit", "--help"],
    ["keys without a name", ["keys", "--host", "a.example"], "No name is given", "Name the agents"],
    [
      "a prefix and none",
      ["access", "grant", "ann", "--role=read", "--prefix", "a/", "--everywhere"],
      "cannot be used with",
      "--help",
    ],
    ["a value missing", ["put", "k"], "Missing required argument 'value'.", "--help"],
    ["an excess argument", ["get", "k", "v"], "Too many arguments", "--help"],
    ["too many agents", ["up", "--agents", "9"], "from 1 to 7", "--help"],
    ["an invalid time", ["get", "k", "--timeout", "soon"], "like 500ms, 10s, 5m or 1.5h", "--help"],
    ["an invalid version", ["cas", "k", "latest", "v"], "whole number", "--help"],
    ["an empty transaction", ["transact"], "No change is given", "--put"],
    ["a key without a value", ["transact", "--put", "k"], 'Write "=" after the key', "--help"],
    ["a key put twice", ["transact", "--put", "k=1", "--put", "k=2"], "Give each key once", "--help"],
    ["an invalid version in --if", ["transact", "--if", "k=v"], "whole number", "--help"],
    ["an invalid address", ["get", "k", "--agent", "here"], "is not host:port", "127.0.0.1:7400"],
    ["an unknown log level", ["agent", "--data", "d", "--log-level", "loud"], "error, warn, info", "--help"],
    ["nothing to propose", ["propose"], "Missing required argument 'value'.", "--file"],
    ["two things to propose", ["propose", "v", "--file", "f"], "Both a value and a file", "one of them"],
    ["one id for many values", ["propose", "--file", "f", "--request-id", "r"], "for one value", "line"],
    [
      "a peer without an address",
      ["init", "--id", "a", "--listen", "127.0.0.1:7400", "--data", "d", "--peer", "b"],
      "id=host:port",
      "b=127.0.0.1:7401",
    ],
    [
      "an agent named twice",
      ["init", "--id", "a", "--listen", "127.0.0.1:7400", "--data", "d", "--peer", "a=127.0.0.1:7401"],
      "named twice",
      "once",
    ],
    ["port 0", ["init", "--id", "a", "--listen", "127.0.0.1:0", "--data", "d"], "no fixed port", "port"],
    [
      "an invalid name",
      ["init", "--id", "a b", "--listen", "127.0.0.1:7400", "--data", "d"],
      "not a name",
      "letter",
    ],
    [
      "an invalid cluster id",
      ["init", "--id", "a", "--listen", "127.0.0.1:7400", "--data", "d", "--cluster", "7"],
      "not the id of a cluster",
      "32",
    ],
  ] as const)("%s", async (_, argv, what, todo) => {
    const { code, out, err } = await quorate(...argv);
    expect(code).toBe(2);
    expect(out).toBe("");
    const [first = "", second = "", ...more] = err.trimEnd().split("\n");
    expect(first).toContain(what);
    expect(second).toContain(todo);
    expect(more).toEqual([]);
  });

  test.each([
    ["status?", "status"],
    ["ps", "status"],
    ["leader", "status"],
    ["start", "up"],
    ["restart", "up"],
    ["stop", "down"],
    ["unlock", "leases end"],
    ["release", "leases end"],
    ["locks", "leases"],
    ["enqueue", "queue enqueue"],
    ["dequeue", "queue take"],
    ["remove", "delete"],
  ])("for %s, the existing command %s is suggested", async (word, command) => {
    expect((await quorate(word)).err).toContain(`Did you mean ${command}?`);
    expect((await quorate(...command.split(" "), "--help")).out).toContain(`Usage: quorate ${command}`);
  });

  test("an address beyond this machine is refused, not tried", async () => {
    const { code, err } = await quorate("init", "--id", "a", "--listen", "10.0.0.1:7400", "--data", "d");
    expect(code).toBe(1);
    expect(err).toContain("beyond this machine");
    expect(err).toContain("quorate keys");
  });

  test("--json may come before the command", async () => {
    const { code, err } = await quorate("--json", "get", "k", "--agent", "here");
    expect(code).toBe(2);
    expect(JSON.parse(err)).toMatchObject({ error: { code: "BAD_OPTION" } });
  });

  test("with --json the error is one object", async () => {
    const { code, err } = await quorate("put", "k", "--json");
    expect(code).toBe(2);
    expect(JSON.parse(err)).toMatchObject({ error: { code: "USAGE", outcome: "notDone", exitCode: 2 } });
  });
});
