import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Cluster, Condition } from "../../crds/index.ts";
import type { PatchWrite, Write } from "../../lib/kube/write.ts";
import type { CacheSnapshot } from "../runtime/index.ts";
import { planUnattended } from "./unattended.ts";

const wallMs = Date.parse("2026-01-01T00:00:00Z");
const metadata = { name: "web", namespace: "lab", uid: "u", resourceVersion: "7", generation: 2 };
const object = (status?: object, spec: object = {}) => ({
  metadata,
  spec,
  ...(status === undefined ? {} : { status }),
});
const snapshot = (changes: object): CacheSnapshot =>
  ({
    namespace: "lab",
    clusters: [],
    guests: [],
    resources: [],
    groups: [],
    rules: [],
    migrations: [],
    ...changes,
  }) as unknown as CacheSnapshot;
const writes = (changes: object) => {
  const plan = planUnattended(snapshot(changes), undefined, { wallMs });
  assert.ok("work" in plan);
  return (plan.work as unknown as { readonly work: readonly Write[] }).work;
};
const statusIn = (write: Write | undefined) => {
  assert.ok(write !== undefined && write.verb !== "delete");
  const written = write.verb === "patch" ? write.change : write.object;
  return written as { metadata: object; status: { state?: string; message?: string; conditions: Condition[] } };
};
const ready = (write: Write | undefined, summary = "Ready") => {
  const found = statusIn(write).status.conditions.find(({ type }) => type === summary);
  return `${found?.status} ${found?.reason}: ${found?.message}`;
};
const ADOPTED = { type: "Adopted", status: "True", reason: "InForce", message: "" };
const cluster = (status: object): Cluster => ({ metadata: { name: "lab" }, spec: {}, status }) as Cluster;

describe("objects in a namespace without a Cluster", () => {
  const kinds = ["guests", "resources", "groups", "rules"];
  for (const kind of kinds)
    it(`report it at the first reconcile: ${kind}`, () => {
      const [write, ...more] = writes({ [kind]: [object()] });
      assert.equal(ready(write), 'False ClusterNotFound: no Cluster in namespace "lab"; apply one first');
      assert.deepEqual(more, []);
      assert.equal((statusIn(write).metadata as typeof metadata).resourceVersion, "7", "of the revision that was seen");
      assert.deepEqual(writes({ [kind]: [object(statusIn(write).status)] }), [], "once");
    });

  it("report it at the first reconcile: migrations, without failing them", () => {
    const [write, ...more] = writes({ migrations: [object()] });
    assert.match(ready(write, "Succeeded"), /^Unknown ClusterNotFound: no Cluster in namespace "lab"/);
    assert.deepEqual(more, []);
  });

  it("wait for a Cluster that has no hosts yet, and are left to the CRM of one that has", () => {
    const guests = [object()];
    assert.match(ready(writes({ guests, clusters: [cluster({})] })[0]), /^Unknown ClusterNotReady: Cluster "lab"/);
    assert.deepEqual(writes({ guests, clusters: [cluster({ conditions: [ADOPTED] })] }), []);
  });

  it("keep what is remembered of a guest under HA: only its conditions are written", () => {
    const error = { type: "Error", status: "False", reason: "NoError", message: "" };
    const status = { state: "Started", node: "n1", guarded: true, command: { uid: "1.1" }, conditions: [error] };
    const [write] = writes({ resources: [object(status)] });
    assert.equal(write?.verb, "patch");
    const { change } = write as PatchWrite;
    assert.deepEqual(Object.keys((change as { status: object }).status), ["conditions"]);
    assert.match(ready(write), /^False ClusterNotFound/);
    assert.deepEqual(statusIn(write).status.conditions.at(-1), error);
  });

  it("stop claiming a current copy, and keep a warning about an old one", () => {
    for (const clusters of [[], [cluster({})]]) {
      const types = (status: string) => {
        const resources = [object({ state: "Started", conditions: [{ type: "Fresh", status }] })];
        return statusIn(writes({ clusters, resources })[0]).status.conditions.map(({ type }) => type);
      };
      assert.deepEqual([types("True"), types("False")], [["Ready"], ["Ready", "Fresh"]]);
    }
  });

  it("leave the status to an agent that has reported on a guest, and to the end of a migration", () => {
    const running = { conditions: [{ type: "Ready", status: "True", reason: "Running", message: "" }] };
    assert.deepEqual(writes({ guests: [object(running)] }), []);
    assert.deepEqual(writes({ migrations: [object({ state: "Succeeded" })] }), []);
  });
});
