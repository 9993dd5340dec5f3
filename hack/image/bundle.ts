import { cpSync, existsSync, globSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { build, type Plugin } from "esbuild";
import { API_CLIENTS, OTHER_METRICS, omit, socksOnDemand } from "../../bin/unused-modules.ts";
import { pageFiles } from "../../plugin/ui/files.ts";

const repository = join(import.meta.dirname, "../..");

/** Parts of the program that only make sense in a checkout: they build and start things for tests. */
const ONLY_IN_CHECKOUT = /^(e2e\/lab|lib\/kube\/testing\/control-plane)\//;

/**
 * Bundles main.ts into `folder` as ES modules, with koffi and its prebuilt library beside it. Each subcommand has its
 * own chunk, so that the keeper loads little. The output is reproducible.
 */
export async function bundleProgram(
  folder: string,
  entryPoints: Record<string, string> = { quorate: join(repository, "bin/main.ts") },
): Promise<void> {
  await build({
    entryPoints,
    outdir: join(folder, "lib"),
    absWorkingDir: repository,
    bundle: true,
    splitting: true,
    format: "esm",
    platform: "node",
    target: "node26",
    chunkNames: "[name]-[hash]",
    outExtension: { ".js": ".mjs" },
    minifySyntax: true,
    minifyWhitespace: true,
    legalComments: "external",
    external: ["koffi"],
    // CommonJS packages inside an ES module call require() for Node's own modules.
    banner: {
      js: 'import { createRequire as __createRequire } from "node:module"; const require = __createRequire(import.meta.url);',
    },
    plugins: [checkoutParts, omit(...API_CLIENTS, OTHER_METRICS), socksOnDemand, plainHttp, polyfillFirst, webPage],
    logLevel: "silent",
  });
  copyKoffi(join(folder, "node_modules"));
}

/** Replaces the checkout-only subcommands with a stub that prints an error. */
const checkoutParts: Plugin = {
  name: "checkout-parts",
  setup({ onResolve, onLoad }) {
    onResolve({ filter: /^\./ }, ({ path, resolveDir }) => {
      const inside = relative(repository, join(resolveDir, path));
      return ONLY_IN_CHECKOUT.test(inside) ? { path: inside, namespace: "checkout" } : undefined;
    });
    onLoad({ filter: /.*/, namespace: "checkout" }, () => ({
      contents: `export async function main() {
        process.stderr.write("quorate: this command exists only in a checkout; run bin/quorate there\\n");
        process.exitCode = 64;
      }`,
    }));
  },
};

/** Makes packages load node:http by `require`, which is faster for the reason that lib/kube/node-http.ts gives. */
const plainHttp: Plugin = {
  name: "plain-http",
  setup({ onResolve, onLoad }) {
    onResolve({ filter: /^(node:)?http$/ }, ({ importer, kind }) =>
      kind === "import-statement" && !importer.endsWith(".ts") ? { path: "http", namespace: "required" } : undefined,
    );
    onLoad({ filter: /./, namespace: "required" }, () => ({ contents: 'module.exports = require("node:http");' }));
  },
};

/** Makes tsyringe, which @peculiar/x509 uses, load its polyfill: chunks do not keep the order of imports. */
const polyfillFirst: Plugin = {
  name: "polyfill-first",
  setup({ onLoad }) {
    onLoad({ filter: /\/tsyringe\/dist\/cjs\/index\.js$/ }, ({ path }) => ({
      contents: `"use strict"; require("reflect-metadata"); ${readFileSync(path, "utf8")}`,
    }));
  },
};

/** Embeds the static files of `kubectl quorate ui`, because a bundle has no sources or node_modules to read. */
const webPage: Plugin = {
  name: "web-page",
  setup({ onLoad }) {
    onLoad({ filter: /\/plugin\/ui\/files\.ts$/ }, () => ({
      contents: `export const pageFiles = () => (${JSON.stringify(pageFiles())});`,
    }));
  },
};

/** Copies koffi's run-time files. It cannot be bundled, because it locates its native library relative to itself. */
function copyKoffi(modules: string): void {
  const koffi = join(repository, "node_modules", "koffi");
  const prebuilt = `@koromix/koffi-linux-${process.arch}`;
  const loaded = globSync("{package.json,LICENSE.txt,index.{js,cjs},src/koffi/**/*.{js,cjs}}", { cwd: koffi });
  for (const file of loaded) copy(join(koffi, file), join(modules, "koffi", file));
  copy(join(koffi, "..", prebuilt), join(modules, prebuilt));
}

function copy(from: string, to: string): void {
  if (!existsSync(from)) throw new Error(`${from} is missing; koffi changed its layout`);
  mkdirSync(dirname(to), { recursive: true });
  cpSync(from, to, { recursive: true, filter: (path) => !path.includes("musl") });
}

/** Name and version of the program, from package.json. */
export function programVersion(): string {
  return (JSON.parse(readFileSync(join(repository, "package.json"), "utf8")) as { version: string }).version;
}

/** Writes the files that accompany the bundle: package.json, the licence, and the relocatable launcher scripts. */
export function writeWrapper(folder: string): void {
  mkdirSync(join(folder, "bin"), { recursive: true });
  writeFileSync(
    join(folder, "package.json"),
    `${JSON.stringify({ name: "quorate", version: programVersion(), type: "module" })}\n`,
  );
  writeFileSync(join(folder, "bin", "quorate"), WRAPPER, { mode: 0o755 });
  for (const script of ["bin/kubectl-quorate", "bin/kubectl_complete-quorate", "bin/quorate-qnetd"])
    cpSync(join(repository, script), join(folder, script));
  cpSync(join(repository, "LICENSE"), join(folder, "LICENSE"));
}

const WRAPPER = `#!/bin/sh
# Runs Quorate with the Node beside it. The folder may lie anywhere and be reached through a symbolic link.
bin=$(dirname "$(readlink -f "$0")")
if [ "\${1-}" = plugin ] && [ -O "\${HOME-}" ]; then
  export NODE_COMPILE_CACHE="\${NODE_COMPILE_CACHE:-\${XDG_CACHE_HOME:-$HOME/.cache}/quorate/compiled}"
fi
# New objects get at most 2 x 4 MB. Node would let them have 64 MB, which the controllers of a few hundred guests never give back.
# No other flags for a smaller heap: --optimize-for-size takes 7 MB of 76 from an idle agent and costs it a tenth more of the processor
# (measured side by side); --single-threaded-gc and a larger --min-semi-space-size change nothing.
exec "$bin/node" --disable-warning=ExperimentalWarning --max-semi-space-size=4 "$bin/../lib/quorate.mjs" "$@"
`;
