/**
 * The entry point where npm installed the sources. Node does not strip types below node_modules by itself. And the package cannot be compiled
 * by a `prepare` script, because any such script breaks `npm install -g` from git (npm/cli#6984).
 */
import { readFileSync } from "node:fs";
import { registerHooks, stripTypeScriptTypes } from "node:module";

const sources = new URL("..", import.meta.url).href;

registerHooks({
  load(url, context, next) {
    if (!url.startsWith(sources) || !url.endsWith(".ts")) return next(url, context);
    return { format: "module", source: stripTypeScriptTypes(readFileSync(new URL(url), "utf8")), shortCircuit: true };
  },
});

await import("./main.ts");
