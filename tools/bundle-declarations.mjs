/** Joins the compiler's declarations into those that the package has: only what its entry points reach. That saves 6 % of its size. */
import { readFileSync } from "node:fs";
import { dirname, join, relative, resolve } from "node:path";
import { build } from "rolldown";
import { dts } from "rolldown-plugin-dts";

const folder = ".cache/types";
/** The protocols' inner parts are used with their sources at hand, and LIMITS.md has the comments of the limits. */
const innerParts =
  /^(?:driver|gossip|journal|log|pbft|core.limits|simulator.(?:agents|byzantine|clients|faults|fleet|holders|watches|world))\b/;
/** These keep their comments: users reach them through handles, although they are not exported. */
const handles = /^faces.(?:.*-faces?|held-.*|options|types|decision|history|shared-.*)\.d\.ts$/;

/** @param {readonly string[]} names The entry points, as in `raft/index`. */
export async function bundledDeclarations(names) {
  const input = Object.fromEntries(names.map((name) => [`${name}.d`, resolve(folder, `${name}.d.ts`)]));
  const exported = new Set(Object.values(input));
  for (const path of exported)
    for (const [, target = ""] of readFileSync(path, "utf8").matchAll(
      /export (?:type )?(?:\*|\{[^}]*\}) from "(\.[^"]+)"/g,
    ))
      exported.add(declarationOf(target, path));

  /** Only what is exported keeps its comments. That saves another 5 %. @type {import("rolldown").Plugin} */
  const own = {
    name: "own-declarations",
    resolveId: (id, importer) =>
      importer && (id.startsWith(".") ? declarationOf(id, importer) : { id, external: true }),
    load(path) {
      const [name, text] = [relative(folder, path), readFileSync(path, "utf8")];
      const keeps = (exported.has(path) && !innerParts.test(name)) || handles.test(name);
      return keeps ? text : text.replaceAll(/^[ \t]*\/\*\*(?:(?!\*\/)[^])*\*\/\n/gm, "");
    },
  };
  const { output } = await build({
    input,
    plugins: [own, dts({ dtsOnly: true, generator: "oxc", tsconfig: false })],
    write: false,
    // On a slow machine, it would warn each newcomer about the plugin's speed.
    checks: { bundlerTimings: false },
    output: { chunkFileNames: "chunks/[name]-[hash].js" },
  });
  return output.flatMap((file) => {
    if (file.type !== "chunk") return [];
    // The bundler marks each part with its path in our cache, which tells users nothing.
    const text = file.code.replaceAll(/^(?:\/\/(?:#| \.cache).*)?\n|^ +/gm, "");
    return [{ path: join("dist", file.fileName), text }];
  });
}

/** @param {string} target @param {string} importer */
function declarationOf(target, importer) {
  return join(dirname(importer), target.replace(/\.[jt]s$/, ".d.ts"));
}
