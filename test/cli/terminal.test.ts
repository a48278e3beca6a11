/** Goal: a command is a good job of its shell, also in the background and once its terminal is closed. Method: bash with job control, at a terminal. */
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { describe, expect, test, vi } from "vitest";

import { atTerminal, type Running, Workplace } from "./harness.ts";

/** In the script, `"$@"` is `quorate`. */
function inShell(place: Workplace, script: string): Running {
  return place.start([], { TERM: "xterm" }, [...atTerminal, "bash", "-mc", script, "bash"]);
}

describe.runIf(process.platform === "linux")("at a terminal", () => {
  test("a command ends with its exit code after the terminal was closed", async () => {
    await using place = new Workplace();
    await place.serve();
    const waits = "echo runs; while test -t 0; do sleep 0.02; done; exit 7";
    const shell = inShell(place, `set +m; trap "" HUP; "$@" lock a -- sh -c '${waits}'; echo $? >code`);
    await shell.shows(/runs/);
    await shell.end("SIGKILL");
    await vi.waitUntil(() => existsSync("code") && readFileSync("code").length > 0, { timeout: 20_000 });
    expect(readFileSync("code", "utf8")).toBe("7\n");
  });

  test("after Ctrl-C, a lock waits for the background steps of its script, but not for its own pipeline", async () => {
    await using place = new Workplace();
    await place.serve();
    const step = "(echo runs; until test -e go; do sleep 0.1; done) & wait";
    const shell = inShell(place, `"$@" lock a -- sh -c '${step}' | (trap "" INT; cat); echo over`);
    await shell.shows(/runs/);
    shell.child.stdin!.write("\u0003");
    await shell.shows(/waits for processes/);
    writeFileSync("go", "");
    await shell.exited;
    expect(shell.stdout).not.toContain("still run");
  });

  test("a lock also waits if SIGINT ends its script before it has reached the lock itself", async () => {
    await using place = new Workplace();
    await place.serve();
    const step = "(: >runs; until test -e go; do sleep 0.1; done) & until test -e runs; do :; done";
    const shell = inShell(place, `"$@" lock a -- sh -c '${step}; kill -INT $$'; echo over`);
    await shell.shows(/waits for processes|over/);
    writeFileSync("go", "");
    await shell.exited;
    expect(shell.stdout).toContain("waits for processes");
  });

  test("a lock does not end what its script had left in the background before it", async () => {
    await using place = new Workplace();
    await place.serve();
    const script = `( (: <go; : >lives) & )
      exec "$@" lock a -- sh -c 'kill $PPID; exec sleep 60'`;
    writeFileSync("deploy.sh", script);
    const shell = inShell(
      place,
      `mkfifo go lives; sh deploy.sh "$@"; timeout 10 sh -c ': >go; : <lives'; echo helper $?`,
    );
    await shell.exited;
    expect(shell.stdout).toContain("helper 0");
  });

  test("a question takes its answer after Ctrl-Z and fg", async () => {
    await using place = new Workplace();
    const shell = inShell(place, `"$@" plan; echo stopped; fg`);
    await shell.shows(/1\. What/);
    shell.child.stdin!.write("\u001A");
    await shell.shows(/stopped[^]*1\. What/);
    shell.child.stdin!.write("5\r");
    await shell.shows(/2\. What/);
    expect(shell.stdout).not.toContain("There is no plan");
  });

  test("the terminal's modes are restored after a program in the foreground, but not from the background", async () => {
    await using place = new Workplace();
    await place.serve();
    const script = `mkfifo runs go
      "$@" lock a -- sh -c 'stty -echo; kill -9 $$'; echo foreground $(stty -a | grep -o '.echo ').
      "$@" lock a -- sh -c ': >runs; : <go' & cat runs; stty -echo; : >go; wait
      echo background $(stty -a | grep -o '.echo ').`;
    const shell = inShell(place, script);
    await shell.exited;
    expect(shell.stdout.match(/ground -?echo/g)).toEqual(["ground echo", "ground -echo"]);
  });
});
