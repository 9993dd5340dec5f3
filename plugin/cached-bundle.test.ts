/** bin/plugin.cjs, on a copy of the sources below node_modules, as npm installs them. */
import assert from "node:assert/strict";
import { execFile, execFileSync } from "node:child_process";
import { once } from "node:events";
import * as fs from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { promisify } from "node:util";

const repository = join(import.meta.dirname, "..");

test("the plugin runs from a cached bundle that follows its sources, and also without a cache", async (t) => {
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
  assert.ok(!fs.readFileSync(cached()[1], "utf8").includes("opentelemetry"), "the bundle has the servers' metrics");
  assert.match(help([]), /show the cluster/);
  assert.deepEqual(inodes(), first);

  const source = join(root, "plugin/status/command.ts");
  fs.writeFileSync(source, fs.readFileSync(source, "utf8").replace('"show the cluster', '"SHOW the cluster'));
  assert.match(help(["status"]), /SHOW the cluster/);
  assert.equal(cached().length, 2);

  for (const file of cached()) fs.truncateSync(file, 1000);
  assert.match(help(["status"]), /SHOW the cluster/);
  assert.match(help(["status"], { XDG_CACHE_HOME: source }), /SHOW the cluster/);

  // The Kubernetes library and its SOCKS client load only when a kubeconfig needs them.
  const versions: unknown[] = [];
  await using proxy = createServer((socket) =>
    socket.once("data", ([version]: Buffer) => {
      versions.push(version);
      socket.destroy();
    }),
  );
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  const cluster = { server: "https://127.0.0.1:1", "proxy-url": `socks5://127.0.0.1:${proxy.address().port}` };
  const contexts = [{ name: "x", context: { cluster: "c" } }];
  fs.writeFileSync(join(home, "config"), JSON.stringify({ clusters: [{ name: "c", cluster }], contexts }));
  for (const more of [{}, { XDG_CACHE_HOME: source }]) {
    const env = { PATH: process.env.PATH, HOME: home, KUBECONFIG: join(home, "config"), ...more };
    const args = ["nodes", "-n", "lab", "--context", "x"];
    await assert.rejects(promisify(execFile)(join(root, "bin/kubectl-quorate"), args, { env }));
    assert.equal(versions.splice(0)[0], 5);
  }
});
