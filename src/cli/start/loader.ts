/** Loads the modules of our build through a code cache. Node loads its own modules, and packages. */
import { readFileSync } from "node:fs";
import { dirname, join, sep } from "node:path";
import { asScript } from "./as-script.ts";
import type { CodeCache } from "./code-cache.ts";

type Require = (id: string) => unknown;
type Body = (require: Require, exports: object, file: string) => void;

/** Each takes milliseconds to load, so we wait for its first use. A named import would load it at once, so common code imports the default. */
const rarelyUsed = new Set(["node:child_process", "node:dns", "node:fs/promises", "node:tls", "papaparse"]);

/** Returns a function that runs the module at a full path, once, and returns its exports. */
export function loaderWith(cache: CodeCache, requirePackage: Require): (file: string) => object {
  const loaded = new Map<string, object>();
  const fromNode: Require = (id) =>
    rarelyUsed.has(id) ? atFirstUse(() => requirePackage(id)) : requirePackage(id);
  const load = (file: string): object => {
    const known = loaded.get(file);
    if (known !== undefined) return known;
    const body = cache.compile(readFileSync(file), file, asBody).runInThisContext() as Body;
    // A dictionary, or else V8 makes a hidden class for each of hundreds of names.
    const exports = Object.create(null) as object;
    const folder = dirname(file);
    body((id) => (id.startsWith(".") ? load(resolved(id, folder)) : fromNode(id)), exports, file);
    loaded.set(file, exports);
    return exports;
  };
  return load;
}

function asBody(module: string): string {
  return `(function(require,exports,__filename){${asScript(module)}\n})`;
}

function atFirstUse(load: () => unknown): object {
  return new Proxy({}, { get: (_, name) => (load() as Record<PropertyKey, unknown>)[name] });
}

/** Most imports name a file in the same folder. For hundreds of calls of `join`, V8 would start its optimizer. */
function resolved(id: string, folder: string): string {
  return id.lastIndexOf("/") === 1 ? folder + sep + id.slice(2) : join(folder, id);
}
