/** Bundles the kubectl plugin's sources into one cached file, which plugin.cjs runs for a faster start. */
import { hash } from "node:crypto";
import { accessSync, constants, mkdirSync, readdirSync, readFileSync, rmSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import { pathToFileURL } from "node:url";
import { build, type Plugin } from "esbuild";
import { CONFIG_MODULE, standInFor } from "../lib/kube/index.ts";

const root = dirname(import.meta.dirname);
/** The libraries to bundle: those that most plugin commands load. Others would only slow down every start. */
const BUNDLED = /^(@exodus\/bytes|@kubernetes\/client-node|commander|js-yaml|picocolors|pino|prom-client)(\/|$)/;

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
    minifyWhitespace: true,
    lineLimit: 200,
    plugins: [inPlace],
    metafile: true,
    write: false,
    logLevel: "silent",
  });
  // The files whose change makes the bundle stale. For a library, package.json suffices: npm replaces it as a whole.
  const inputs = Object.keys(metafile.inputs).map((file) =>
    join(root, file.replace(/(.*node_modules\/(@[^/]+\/)?[^/]+)\/.*/, "$1/package.json")),
  );
  const files = [...new Set(inputs), import.meta.filename];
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

/**
 * The source that replaces lib/kube/kubeconfig.ts in the bundle. It omits the run-time hook that redirects imports of
 * the Kubernetes client library to stubs, because the bundler has already redirected them.
 */
const KUBECONFIG = `import { createRequire } from "node:module";
import { loadWith } from "./kubeconfig-stand-ins.ts";
loadWith(createRequire(${JSON.stringify(import.meta.resolve(CONFIG_MODULE.slice(1)))}));
export { KubeConfig } from "${CONFIG_MODULE.slice(1)}";`;

/** An esbuild plugin that makes imports and `import.meta` resolve in the bundle as they do in the source files. */
const inPlace: Plugin = {
  name: "in-place",
  setup({ onResolve, onLoad }) {
    onResolve({ filter: /^[^.]|\.js$/ }, ({ path, importer }) => {
      const standIn = standInFor(path, importer);
      if (standIn !== undefined) return { path: join(root, "lib/kube", standIn) };
      return importer.endsWith(".ts") && !BUNDLED.test(path) ? { external: true } : undefined;
    });
    onLoad({ filter: /\.ts$/ }, ({ path }) => {
      if (path === join(root, "lib/kube/kubeconfig.ts")) return { contents: KUBECONFIG };
      const meta = JSON.stringify({ url: pathToFileURL(path), dirname: dirname(path), filename: path });
      return { contents: readFileSync(path, "utf8").replaceAll("import.meta.", () => `(${meta}).`), loader: "ts" };
    });
  },
};
