import assert from "node:assert/strict";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { execa } from "execa";
import { startApi } from "../../crds/testing/index.ts";
import { whyNoControlPlane } from "../../lib/kube/testing/control-plane/index.ts";
import { LONG } from "../../lib/testing/long.ts";
import { fc } from "../../lib/testing/properties.ts";
import { yamlOf } from "./manifests.ts";
import { damagedTrees, imported, TESTDATA, VERSION_9 } from "./testing/trees.ts";

describe("the API server accepts the output of an import", { skip: whyNoControlPlane() ?? false }, () => {
  let controlPlane;
  const plugin = (...args: string[]) =>
    execa(join(import.meta.dirname, "../../bin/kubectl-quorate"), ["import", ...args], {
      env: { KUBECONFIG: "/nonexistent" },
    });
  const takes = async (input: string) => {
    const { stdout, stderr } = await controlPlane.kubectl(["create", "-n", "lab", "--dry-run=server", "-f", "-"], {
      input,
    });
    assert.deepEqual([stdout.trim().split("\n").length, stderr], [input.match(/^kind:/gm)?.length, ""]);
  };

  before(async () => {
    controlPlane = await startApi();
    await controlPlane.kubectl(["create", "namespace", "lab"]);
  });
  after(() => controlPlane?.stop());

  it("of Proxmox VE, without a connection to it", async () => {
    const { stdout, stderr } = await plugin(
      "proxmox",
      join(TESTDATA, "proxmox"),
      "--time-zone",
      "europe/berlin",
      "-n",
      "lab",
    );
    assert.match(stdout, /namespace: lab\n.*timeZone: Europe\/Berlin/s);
    assert.match(stderr, /^7 guests are taken over/m);
    await takes(stdout);
    await takes(yamlOf(imported(VERSION_9).manifests));
  });

  it("of libvirt", async () => {
    for (const driver of ["qemu", "libvirt"])
      await takes((await plugin("libvirt", join(TESTDATA, "libvirt-domain.xml"), "--driver", driver)).stdout);
  });

  if (LONG)
    it("of damaged trees", () =>
      fc.assert(
        fc.property(damagedTrees, (files) => takes(yamlOf(imported(files).manifests))),
        { numRuns: 40, endOnFailure: true },
      ));
});
