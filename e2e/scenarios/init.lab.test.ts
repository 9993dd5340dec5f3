/** From hosts with agents to a cluster with quorum, by one command. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { load } from "js-yaml";
import { whyNoLab } from "../lab/index.ts";
import { Installed } from "../lab/installed/index.ts";
import { sceneOf } from "./scene.ts";

describe("kubectl quorate init", { skip: whyNoLab() ?? false }, () => {
  const scene = sceneOf("init", (lab) => Installed.install(lab));
  const init = (...args) => scene().installed.plugin("init", "--network=10.6.0.0/24", "--network=10.6.1.0/24", ...args);
  const created = () => scene().lab.kubectl(["get", "clusters,clusternodes", "-A", "-o", "name"]);

  it("prints the objects for Git, and creates nothing without a confirmation or with a missing dataset", async () => {
    const { items } = load(await init("--dry-run", "-o", "yaml"));
    assert.deepEqual(
      items.map(({ metadata }) => metadata.name),
      ["lab", "lab", "n1", "n2", "n3"],
    );
    assert.deepEqual(items[1].spec, {
      links: [{ network: "10.6.0.0/24" }, { network: "10.6.1.0/24" }],
      storages: [{ name: "tank", type: "ZFS", dataset: "tank/guests" }],
    });
    await assert.rejects(scene().installed.plugin("init"), /share the networks 10.6.0.0.*10.6.2.0.*--network/);
    await assert.rejects(init(), /add --yes/);
    await assert.rejects(init("--yes", "--dataset", "tank/none"), /n2: storage tank: there is no ZFS tank\/none/);
    assert.equal(await created(), "");
  });

  it("creates a cluster with quorum, once", async () => {
    assert.match(await init("--yes"), /cluster lab is ready, with n1, n2, n3/);
    assert.match(await scene().installed.plugin("status"), /quorate, 3 of 3 votes/);
    await assert.rejects(init("--yes"), /has a Cluster already/);
  });
});
