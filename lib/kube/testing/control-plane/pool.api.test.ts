import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { after, describe, it } from "node:test";
import { promisify } from "node:util";
import { listRecords, openPool, whyNoControlPlane } from "./index.ts";

/**
 * A process like a test file: it borrows a control plane, lists its ConfigMaps of the test, and runs these commands of
 * kubectl.
 */
async function borrower(...commands: string[]): Promise<{ name: string; found: string }> {
  const program = `
    import { borrowControlPlane } from ${JSON.stringify(import.meta.resolve("./index.ts"))};
    const plane = await borrowControlPlane("test", (made) => made.kubectl(["create", "configmap", "prepared"]));
    const found = await plane.kubectl(["get", "configmaps", "-A", "--field-selector=metadata.namespace!=kube-system", "-o", "name"]);
    for (const command of ${JSON.stringify(commands)}) await plane.kubectl(command.split(" "));
    await plane.stop();
    console.log(JSON.stringify({ name: plane.name, found: found.stdout.trim() }));`;
  return JSON.parse((await promisify(execFile)(process.execPath, ["--input-type=module", "--eval", program])).stdout);
}

describe("a pool of control planes", { skip: whyNoControlPlane() ?? false }, () => {
  const close = openPool();
  after(close);

  it("reuses a cleaned control plane, replaces one whose prepared objects changed, and stops them", async () => {
    const fill = ["create namespace lab", "create configmap added -n lab"];
    const first = await borrower(...fill, "delete namespace lab --wait=false");
    const second = await borrower(...fill, "label configmap prepared changed=yes");
    const third = await borrower();
    assert.deepEqual(new Set([first, second, third].map(({ found }) => found)), new Set(["configmap/prepared"]));
    assert.equal(second.name, first.name);
    assert.notEqual(third.name, first.name);
    await close();
    assert.deepEqual(
      listRecords().filter(({ name }) => name === first.name || name === third.name),
      [],
    );
  });
});
