/** Loads the modules of our build through a code cache. Node loads its own modules, and packages. */
import { readFileSync } from "node:fs";
import { dirname, join, sep } from "node:path";
import { asScript } from "./as-script.ts";
import type { CodeCache } from "./code-cache.ts";

type Require = (id: string) => unknown;
type Body = (require: Require, exports: object, file: string) => void;

/** Returns a function that runs the module at a full path, once, and returns its exports. */
export function loaderWith(cache: CodeCache, requirePackage: Require): (file: string) => object {
  const loaded = new Map<string, object>();
  const load = (file: string): object => {
    const known = loaded.get(file);
    if (known !== undefined) return known;
    const source = `(function(require,exports,__filename){${asScript(readFileSync(file, "utf8"))}\n})`;
    const body = cache.compile(source, file).runInThisContext() as Body;
    // A dictionary, or else V8 makes a hidden class for each of hundreds of names.
    const exports = Object.create(null) as object;
    const folder = dirname(file);
    body((id) => (id.startsWith(".") ? load(resolved(id, folder)) : requirePackage(id)), exports, file);
    loaded.set(file, exports);
    return exports;
  };
  return load;
}

/** Most imports name a file in the same folder. For hundreds of calls of `join`, V8 would start its optimizer. */
function resolved(id: string, folder: string): string {
  return id.lastIndexOf("/") === 1 ? folder + sep + id.slice(2) : join(folder, id);
}
