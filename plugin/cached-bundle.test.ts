/** bin/plugin.cjs, on a copy of the sources below node_modules, as npm installs them. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";

const repository = join(import.meta.dirname, "..");

test("the plugin runs from a cached bundle that follows its sources, and also without a cache", (t) => {
  const home = fs.mkdtempSync(join(tmpdir(), "quorate-plugin-"));
  t.after(() => fs.rmSync(home, { recursive: true }));
  const root = join(home, "node_modules/quorate");
  const { files } = JSON.parse(fs.readFileSync(join(repository, "package.json"), "utf8"));
  const filter = (path: string) => !/\.test\.ts$|\/test(ing|data)$/.test(path);
  for (const name of ["package.json", ...files.filter((each: string) => !each.startsWith("!"))])
    fs.cpSync(join(repository, name), join(root, name), { recursive: true, filter });
  fs.symlinkSync(join(repository, "node_modules"), join(root, "node_modules"));
  const help = (args: string[], more = {}) => {
    const env = { PATH: process.env.PATH, HOME: home, ...more };
    return execFileSync(join(root, "bin/kubectl-quorate"), [...args, "--help"], { env, encoding: "utf8" });
  };
  const cached = () => fs.globSync(join(home, ".cache/quorate/compiled/*/plugin*/*.{js,bin}")).sort();
  const inodes = () => cached().map((file) => fs.statSync(file).ino);

  assert.match(help([]), /show the cluster/);
  const first = inodes();
  assert.equal(first.length, 2);
  assert.match(help([]), /show the cluster/);
  assert.deepEqual(inodes(), first);

  const source = join(root, "plugin/status/command.ts");
  fs.writeFileSync(source, fs.readFileSync(source, "utf8").replace('"show the cluster', '"SHOW the cluster'));
  assert.match(help(["status"]), /SHOW the cluster/);
  assert.equal(cached().length, 2);

  for (const file of cached()) fs.truncateSync(file, 1000);
  assert.match(help(["status"]), /SHOW the cluster/);
  assert.match(help(["status"], { XDG_CACHE_HOME: source }), /SHOW the cluster/);
});
