/**
 * Node does not strip types below node_modules, where npm installs the sources. And the package cannot be compiled by a
 * `prepare` script, because any such script breaks `npm install -g` from git (npm/cli#6984).
 */
import { hash } from "node:crypto";
import { readFileSync, renameSync, writeFileSync } from "node:fs";
import { getCompileCacheDir, registerHooks, stripTypeScriptTypes } from "node:module";
import { join } from "node:path";

const sources = new URL("..", import.meta.url).href;
const cache = getCompileCacheDir();

/** Node's compile cache does not hold what a hook strips, so that is stored beside it, by the hash of the source. */
function stripped(source) {
  if (cache === undefined) return stripTypeScriptTypes(source);
  const file = join(cache, `${hash("sha256", source)}.js`);
  try {
    // Stripping replaces types by spaces, so a file of another length is damaged.
    const cached = readFileSync(file, "utf8");
    if (cached.length === source.length) return cached;
  } catch {
    // It is not cached yet.
  }
  const code = stripTypeScriptTypes(source);
  try {
    writeFileSync(`${file}.${process.pid}`, code);
    renameSync(`${file}.${process.pid}`, file);
  } catch {
    // A cache that is full or read-only only costs time.
  }
  return code;
}

registerHooks({
  load(url, context, next) {
    if (!url.startsWith(sources) || !url.endsWith(".ts")) return next(url, context);
    return { format: "module", source: stripped(readFileSync(new URL(url), "utf8")), shortCircuit: true };
  },
});
