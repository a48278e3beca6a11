/** Tests of the suites themselves: runs a suite on an implementation with one flaw, and returns which tests fail. */
import type { TestFunction } from "./cases.ts";

/** Titles of the failed tests, in the order of their registration. `only`: the title of the one to run. */
export async function failures(register: (test: TestFunction) => void, only?: string): Promise<string[]> {
  const tests: { readonly title: string; readonly run: () => Promise<void> }[] = [];
  register((title, run) => title === (only ?? title) && tests.push({ title, run }));
  const failed: string[] = [];
  for (const { title, run } of tests) {
    // oxlint-disable-next-line no-await-in-loop -- one test at a time, like a runner
    await run().catch(() => failed.push(title));
  }
  return failed;
}

/** The sound implementation with some of its members replaced. */
export function withFlaw<T extends object>(sound: T, flaw: Partial<T>): T {
  return new Proxy(sound, {
    get: (target, name) => {
      const value: unknown = Reflect.get(flaw, name) ?? Reflect.get(target, name, target);
      return typeof value === "function" ? (value.bind(target) as unknown) : value;
    },
  });
}
