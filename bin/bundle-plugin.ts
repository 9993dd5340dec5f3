/** Bundles the kubectl plugin's sources into one cached file, which plugin.cjs runs for a faster start. */
import { hash } from "node:crypto";
import { accessSync, constants, mkdirSync, readdirSync, readFileSync, rmSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import { pathToFileURL } from "node:url";
import { build, type Plugin } from "esbuild";
import { API_CLIENTS, OTHER_METRICS, omit, socksOnDemand, type Unused } from "./unused-modules.ts";

const root = dirname(import.meta.dirname);
/** The libraries to bundle: those that most plugin commands load. Others would only slow down every start. */
const BUNDLED = /^(@exodus\/bytes|@kubernetes\/client-node|commander|js-yaml|picocolors|pino|prom-client)(\/|$)/;
/** The plugin serves no metrics, and logs only to standard error. */
const OF_SERVERS: readonly Unused[] = [
  [/\/prom-client\/index\.js$/, /\/defaultMetrics$/],
  [/\/node_modules\/pino\//, /\/(multistream|transport)$/],
];

interface Cache {
  readonly folder: string;
  readonly store: (name: string, data: string) => void;
  readonly stampOf: (files: readonly string[]) => string;
}

export async function bundlePlugin({ folder, store, stampOf }: Cache): Promise<void> {
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  accessSync(folder, constants.W_OK);
  const began = Date.now();
  const { outputFiles, metafile } = await build({
    entryPoints: ["plugin/main.ts"],
    absWorkingDir: root,
    bundle: true,
    format: "cjs",
    platform: "node",
    target: "node26",
    supported: { "dynamic-import": false },
    minifySyntax: true,
    minifyWhitespace: true,
    lineLimit: 200,
    plugins: [omit(...API_CLIENTS, OTHER_METRICS, ...OF_SERVERS), socksOnDemand, inPlace],
    metafile: true,
    write: false,
    logLevel: "silent",
  });
  // The files whose change makes the bundle stale. For a library, package.json suffices: npm replaces it as a whole.
  const inputs = Object.keys(metafile.inputs)
    .filter((file) => !/^(omitted|on-demand):/.test(file))
    .map((file) => join(root, file.replace(/(.*node_modules\/(@[^/]+\/)?[^/]+)\/.*/, "$1/package.json")));
  const files = [...new Set(inputs), import.meta.filename, join(root, "bin/unused-modules.ts")];
  const stamp = stampOf(files);
  if (files.some((file) => statSync(file).ctimeMs >= began)) return;
  const code = `(function (module, require) {"use strict";${outputFiles[0]?.text}\n})`;
  // Name the files by content hash, because V8 validates cached bytecode only by the length of its source.
  const id = hash("sha256", code);
  store(`${id}.js`, code);
  store("index.json", JSON.stringify({ id, files, stamp }));
  for (const name of readdirSync(folder))
    if (/\.(js|bin)$/.test(name) && !name.startsWith(id)) rmSync(join(folder, name), { force: true });
}

/** An esbuild plugin that makes imports and `import.meta` resolve in the bundle as they do in the source files. */
const inPlace: Plugin = {
  name: "in-place",
  setup({ onResolve, onLoad }) {
    onResolve({ filter: /^[^.]|\.js$/ }, ({ path, importer }) =>
      importer.endsWith(".ts") && !BUNDLED.test(path) ? { external: true } : undefined,
    );
    onLoad({ filter: /\.ts$/ }, ({ path }) => {
      const meta = JSON.stringify({ url: pathToFileURL(path), dirname: dirname(path), filename: path });
      return { contents: readFileSync(path, "utf8").replaceAll("import.meta.", () => `(${meta}).`), loader: "ts" };
    });
  },
};
