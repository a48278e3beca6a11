/** Lets a call of `node:fs` fail, as it does on some disks. */
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";

/** Every such call fails with `code` during `work`, which is synchronous: tests share modules. */
export function whileFailing<T>(name: keyof typeof fs, code: string, work: () => T): T {
  const real = fs[name];
  const replace = (call: unknown): void => {
    Object.assign(fs, { [name]: call });
    syncBuiltinESMExports();
  };
  replace(() => {
    throw Object.assign(new Error(code), { code });
  });
  try {
    return work();
  } finally {
    replace(real);
  }
}
