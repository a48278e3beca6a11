/** Writes `docs/cluster.html`: the simulator's page of `dist` as one file, which needs no server. */
import { readFileSync, writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { build } from "esbuild";

process.chdir(fileURLToPath(new URL("..", import.meta.url)));
const read = (/** @type {string} */ name) => readFileSync(`dist/page/${name}`, "utf8").trim();

const { outputFiles } = await build({
  entryPoints: ["dist/page/cluster.js"],
  bundle: true,
  minify: true,
  format: "esm",
  lineLimit: 2000,
  write: false,
  // The agent serves these two libraries under names of its own.
  plugins: [
    {
      name: "libraries",
      setup: (own) =>
        own.onResolve({ filter: /^\.\/(preact|htm)\.js$/ }, async ({ path, kind }) =>
          own.resolve(path.slice(2, -3), { kind, resolveDir: "." }),
        ),
    },
  ],
});
const licences = ["preact", "htm"]
  .map((name) => `${name}:\n${readFileSync(`node_modules/${name}/LICENSE`, "utf8")}`)
  .join("\n");

const page = read("cluster.html")
  .replace("page/icon.svg", () => `data:image/svg+xml,${encodeURIComponent(read("icon.svg"))}`)
  .replaceAll(
    /<link rel="stylesheet" href="page\/(\S+)" \/>/g,
    (_, /** @type {string} */ name) => `<style>${read(name)}</style>`,
  )
  .replace(/<script .*<\/script>/, () => `<script type="module">\n${outputFiles[0]?.text}</script>`);
writeFileSync(
  "docs/cluster.html",
  `${page}\n<!-- Made by npm run pictures, from src/page/cluster.js. It holds code of others.\n\n${licences}-->\n`,
);
