/**
 * Turns an ES module of our build into CommonJS, because `node:vm` runs ES modules only behind a flag. A second build would
 * double the package's size.
 *
 * We know only the minified forms that Rolldown writes: `test/cli/start.test.ts` checks each file of the build. We read each imported
 * name once. That is safe because lint refuses circular imports and exported variables.
 */
const leadingImports = /^(?:\n?(?:import|export)[{* "][^;]+;)*/;
const oneImport = /import(?:\*as)?([^"]*?)(?:from)?("[^"]+");/g;
const oneExport = /export\{([^}]*)\}(?:from("[^"]+"))?;/g;
const dynamicImport = /import\((`[^`]+`)\)/g;

/** The result needs `require`, `exports` and `__filename`. All code stays in its line. */
export function asScript(module: string): string {
  const text = module.replace(/^#!.*/, "");
  const bodyStart = leadingImports.exec(text)?.[0].length ?? 0;
  const imports = text.slice(0, bodyStart).replaceAll(oneImport, requiring);
  return `"use strict";${imports}${text.slice(bodyStart)}`
    .replaceAll(oneExport, assigning)
    .replaceAll(dynamicImport, "Promise.resolve($1).then(require)")
    .replaceAll("import.meta.url", "require(`node:url`).pathToFileURL(__filename).href");
}

/** A single name gets the whole module. We import defaults only from CommonJS packages, where that is the same. */
function requiring(_statement: string, names: string, path: string): string {
  return names === "" ? `require(${path});` : `const ${names.replaceAll(" as ", ":")}=require(${path});`;
}

function assigning(_statement: string, names: string, path: string | undefined): string {
  const source = path === undefined ? "" : `require(${path}).`;
  return names.replaceAll(
    /([\w$]+)(?: as ([\w$]+))?,?/g,
    (_, inner: string, outer?: string) => `exports.${outer ?? inner}=${source}${inner};`,
  );
}
