/**
 * The entry point of the plugin in a checkout and in an npm package. Loading its modules one by one would be most of
 * the time of a call. So the first call bundles them into the user's cache, and each command leaves its bytecode there.
 * This file is CommonJS, because Node's loader of ES modules takes time too.
 */
const { readFileSync, renameSync, rmSync, statSync, writeFileSync } = require("node:fs");
const { dirname, join } = require("node:path");
const { Script } = require("node:vm");

const args = process.argv.slice(3);
const cache = require("node:module").getCompileCacheDir();
const folder = cache && join(cache, `plugin${encodeURIComponent(dirname(__dirname))}`);

/** Changes with each edit and installation. npm gives all files the same mtime. */
function stampOf(files) {
  return files.map((file) => statSync(file).ctimeMs).join();
}

/** Undefined if the work fails: a cache that is missing, full or read-only only costs time. */
function attempt(work) {
  try {
    return work();
  } catch {
    return undefined;
  }
}

function store(name, data) {
  const temporary = join(folder, `${process.pid}.tmp`);
  try {
    writeFileSync(temporary, data, { flush: true });
    renameSync(temporary, join(folder, name));
  } finally {
    rmSync(temporary, { force: true });
  }
}

/** Each flag before the command has a value. */
function isCommand(word, index) {
  return /^[a-z_][a-z_-]*$/.test(word) && !/^(-n|--[^=]+)$/.test(args[index - 1] ?? "");
}

/** The cached bundle's exports, unless a source has changed. */
function load() {
  const { id, files, stamp } = JSON.parse(readFileSync(join(folder, "index.json"), "utf8"));
  if (stampOf(files) !== stamp) return undefined;
  const filename = join(folder, `${id}.js`);
  const bytecode = `${id}.${args.find(isCommand) ?? "help"}.bin`;
  const cachedData = attempt(() => readFileSync(join(folder, bytecode)));
  const script = new Script(readFileSync(filename).toString(), { filename, cachedData });
  // At the end, it includes the functions that were compiled at their first call.
  if (script.cachedDataRejected !== false)
    process.once("exit", (code) => code === 0 && attempt(() => store(bytecode, script.createCachedData())));
  const bundle = {};
  script.runInThisContext()(bundle, require);
  return bundle.exports;
}

async function compile() {
  await import("./strip-types.js");
  try {
    await (await import("./bundle-plugin.ts")).bundlePlugin({ folder, store, stampOf });
  } catch {
    // The sources run without a bundle, and report their own errors.
  }
  return attempt(load) ?? import("../plugin/main.ts");
}

void Promise.resolve(attempt(load) ?? compile()).then(({ main }) => main(args));
