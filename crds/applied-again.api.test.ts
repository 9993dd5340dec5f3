import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { load } from "js-yaml";
import { startApiWithAccess } from "../charts/quorate/testing.ts";
import { type ControlPlane, whyNoControlPlane } from "../lib/kube/testing/control-plane/index.ts";
import { complaint } from "./testing/index.ts";

const skip = whyNoControlPlane() ?? false;
const examples = join(import.meta.dirname, "../examples");

/**
 * A manifest in Git is applied at any time, by whoever and however. It must never be refused, and never undo what
 * controllers decided.
 */
describe("manifests that are applied again", { skip }, () => {
  let controlPlane: ControlPlane;
  const kubectl = (args: readonly string[], manifest?: object) =>
    complaint(controlPlane, [...args], manifest === undefined ? undefined : JSON.stringify(manifest));
  const given = async () => {
    const { stdout } = await controlPlane.kubectl(["get", "guest", "web1", "-n", "lab", "-o", "json"]);
    const { nodeName, vmid } = (JSON.parse(stdout) as { status?: { nodeName?: string; vmid?: number } }).status ?? {};
    return [nodeName, vmid];
  };
  /** In place of the controllers. */
  const give = async (status: object) => {
    const how = ["--subresource=status", "--type=merge", "-p", JSON.stringify({ status })];
    await controlPlane.kubectl(["patch", "guest/web1", "-n", "lab", ...how]);
  };

  before(async () => {
    controlPlane = await startApiWithAccess();
    await controlPlane.kubectl(["apply", "-f", examples]);
  });
  after(() => controlPlane?.stop());

  const ways: readonly (readonly string[])[] = [["apply"], ["apply", "--server-side"], ["replace"], ["apply"]];
  for (const [moment, status] of [
    ["before a guest is placed", {}],
    ["when it has its node and number", { nodeName: "n1", vmid: 100 }],
    ["after a failover", { nodeName: "n2" }],
  ] as const) {
    it(`change nothing and are not refused ${moment}`, async () => {
      await give(status);
      const before = await given();
      for (const way of ways) {
        assert.equal(await kubectl([...way, "-f", examples]), undefined, way.join(" "));
        // kubectl diff fails where there is a difference, and prints it.
        await controlPlane.kubectl(["diff", "-f", examples]);
      }
      assert.deepEqual(await given(), before);
    });
  }

  it("can name requests that were met, others, or none, once the guest is placed", async () => {
    const example = load(readFileSync(join(examples, "guest.yaml"), "utf8")) as { spec: { initialNodeName?: string } };
    const { initialNodeName: _, ...plain } = example.spec;
    const variants = [{ vmid: 100 }, { vmid: 100, initialNodeName: "n3" }, { initialNodeName: "gone" }, {}];
    for (const settings of variants)
      for (const way of ways) {
        const manifest = { ...example, spec: { ...plain, ...settings } };
        assert.equal(
          await kubectl([...way, "-f", "-"], manifest),
          undefined,
          `${way.join(" ")} ${JSON.stringify(settings)}`,
        );
      }
    assert.deepEqual(await given(), ["n2", 100]);
    for (const way of ways)
      assert.match(
        (await kubectl([...way, "-f", "-"], { ...example, spec: { ...plain, vmid: 101 } })) ?? "(accepted)",
        /spec\.vmid: Forbidden: the guest has another vmid \(status\.vmid\), and its volumes are named after it; leave spec\.vmid out/,
      );
  });
});
