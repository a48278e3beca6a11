/**
 * A plugin that makes imported names constants in tests. Vitest turns each use of an imported name into a call of a getter
 * on a dictionary, which V8 can't inline. That slows simulations. Reading each name once is safe because
 * lint refuses circular imports, and no module exports a variable.
 */

/** An import of names from one of our own modules, after the types are gone. */
const namedImport = /^import \{([^}]+)\} from ("(?:\.|quorate)[^"]*");/gm;

/** @type {import("vite").Plugin} */
export const bindImports = {
  name: "bind-imports",
  enforce: "post",
  transform(source, id) {
    if (!id.endsWith(".ts")) return undefined;
    let count = 0;
    const code = source.replaceAll(
      namedImport,
      (_, /** @type {string} */ names, /** @type {string} */ path) => {
        const module = `imported$${count++}`;
        return `import * as ${module} from ${path}; const {${names.replaceAll(" as ", ": ")}} = ${module};`;
      },
    );
    // All code stays in its line, so the source map still fits.
    return { code, map: null };
  },
};
