import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { test } from "node:test";

const root = join(import.meta.dirname, "../..");

function quorate(args: readonly string[], input = "") {
  const node = ["--disable-warning=ExperimentalWarning", "bin/main.ts", "corosync-conf"];
  return spawnSync(process.execPath, [...node, ...args], { cwd: root, input, encoding: "utf8", timeout: 60_000 });
}

test("quorate corosync-conf prints a file's settings, or exits with the status for the failure", () => {
  const good = quorate(["-"], "totem {\n  cluster_name: lab\n  odd: 1\n}");
  const { clusterName, unknown } = JSON.parse(good.stdout);
  assert.deepEqual([good.status, clusterName, unknown], [0, "lab", { "totem.odd": "1" }]);

  const refused = quorate(["-"], "totem {\n  version 2\n}\n");
  assert.deepEqual([refused.status, refused.stdout], [2, ""]);
  assert.match(refused.stderr, /^quorate corosync-conf: -: line 2: "version 2" is no section and no setting\n$/);

  const absent = quorate(["/nowhere/corosync.conf"]);
  assert.equal(absent.status, 1);
  assert.match(absent.stderr, /no such file/);

  for (const wrong of [[], ["a", "b"], ["--yes"]]) assert.equal(quorate(wrong).status, 64, wrong.join(" "));
  const help = quorate(["--help"]).stdout;
  assert.match(help, /^usage: quorate corosync-conf FILE\n/);
  const all = JSON.parse(quorate(["lib/corosync/conf/testdata/qdevice-with-heuristics.conf"]).stdout);
  for (const field of Object.keys(all)) assert.ok(help.includes(field), `--help says nothing of ${field}`);
});
