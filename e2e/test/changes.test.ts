import assert from "node:assert/strict";
import { test } from "node:test";
import { isTouched } from "./changes.ts";
import { TOPICS } from "./topics.ts";

test("a change touches the topics that import, start or read the file", () => {
  const touched = (file) => ["model", "simulator", "live", "pages"].filter((name) => isTouched(TOPICS[name], [file]));
  assert.deepEqual(touched("e2e/test/spin.ts"), ["model"]);
  assert.deepEqual(touched("controllers/ha/step/fencing.pml"), ["model"]);
  assert.deepEqual(touched("agent/keeper/keeper.ts"), ["simulator", "live", "pages"]);
  assert.ok(touched("charts/quorate/templates/crds.yaml").includes("live"));
  assert.ok(touched("simulator/scenarios/cut-node.json").includes("simulator"));
  assert.deepEqual(touched("package-lock.json"), ["model", "simulator", "live", "pages"]);
  assert.deepEqual(touched("CONTRIBUTING.md"), []);
});

test("a change touches the topics that start or serve the file without importing it", () => {
  for (const [file, topic] of [
    ["e2e/lab/forwarder.ts", "live"],
    ["e2e/picture.ts", "ui"],
    ["plugin/ui/page/dialog.ts", "ui"],
    ["agent/replication/jobs/testing/run-in-process.ts", "replication"],
    ["agent/protection/backups/testing/shares-play.ts", "backup-shares"],
    ["examples/drills/weekly.yaml", "api"],
    ["examples/drills/weekly.yaml", "backups"],
  ]) {
    assert.ok(isTouched(TOPICS[topic], [file]), `${file} touches ${topic}`);
    assert.ok(!isTouched(TOPICS.model, [file]), `${file} does not touch model`);
  }
});
