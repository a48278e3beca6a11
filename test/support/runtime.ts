/** Helpers for tests with real files and sockets. */
import { mkdtempSync, rmSync } from "node:fs";
import { rm } from "node:fs/promises";
import { connect, createServer, type AddressInfo, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { onTestFinished } from "vitest";

export { freePort } from "./ports.ts";

/** A folder that is removed at the end of the test. */
export function temporaryFolder(): string {
  const path = mkdtempSync(join(tmpdir(), "q-test-"));
  onTestFinished(() => rmSync(path, { recursive: true, force: true }));
  return path;
}

/** Until the end of the test, our code takes its branches for this system. Node itself does not. */
export function pretendPlatform(platform: NodeJS.Platform): void {
  const real = process.platform;
  Object.defineProperty(process, "platform", { value: platform });
  onTestFinished(() => void Object.defineProperty(process, "platform", { value: real }));
}

/** Removes a folder in which agents may still create files. */
export async function removeInUse(folder: string): Promise<void> {
  await rm(folder, { recursive: true, force: true, maxRetries: 10, retryDelay: 1 });
}

/** Resolves once `condition` holds. Rejects with `what` after a timeout. */
export async function until(
  condition: () => boolean | Promise<boolean>,
  what: string,
  timeoutMs = 10_000,
  pauseMs = 5,
): Promise<void> {
  const endMs = performance.now() + timeoutMs;
  while (!(await condition())) {
    if (performance.now() > endMs) throw new Error(`it did not happen in time: ${what}`);
    await pause(pauseMs);
  }
}

export async function pause(ms: number): Promise<void> {
  return new Promise((resolve) => {
    setTimeout(resolve, ms);
  });
}

/** A logger that records its lines. */
export class Notes {
  readonly lines: string[] = [];
  info(message: string): void {
    this.lines.push(`info ${message}`);
  }
  warn(message: string): void {
    this.lines.push(`warn ${message}`);
  }
  error(message: string): void {
    this.lines.push(`error ${message}`);
  }
  count(part: string): number {
    return this.lines.filter((line) => line.includes(part)).length;
  }
}

/** The error with which a promise rejects or that a call throws. */
export async function failure(action: () => unknown): Promise<Error & { code?: string; hint?: string }> {
  try {
    await action();
  } catch (error) {
    return error as Error & { code?: string };
  }
  throw new Error("it did not fail");
}

/** An error as users see it, in one line. */
export async function complaint(action: () => unknown): Promise<string> {
  const { code, message, hint } = await failure(action);
  return `${code}: ${message} ${hint}`;
}

/** Both ends of a TCP connection over loopback, closed at the end of the test. */
export async function socketPair(): Promise<[Socket, Socket]> {
  return new Promise((resolve, reject) => {
    const server = createServer((accepted) => {
      server.close();
      onTestFinished(() => {
        accepted.destroy();
        dialled.destroy();
      });
      resolve([dialled, accepted]);
    });
    let dialled: Socket;
    server.listen(0, "127.0.0.1", () => {
      dialled = connect((server.address() as AddressInfo).port, "127.0.0.1");
      dialled.once("error", reject);
    });
  });
}
