/** Who sets what this version does not act on is warned by the API server, and by nothing else. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { after, before, it } from "node:test";
import { type ControlPlane, whyNoControlPlane } from "../kube/testing/control-plane/index.ts";
import { until } from "../kube/testing/until.ts";
import { API_VERSION } from "./index.ts";
import { NOT_YET, type NotYet, settingOf } from "./not-yet.ts";
import { renderNotYetPolicies } from "./not-yet-policies.ts";
import { startApi } from "./testing/index.ts";

const skip = whyNoControlPlane() ?? false;
const guest = { vmid: 100, initialNodeName: "n1", resources: { cpu: 1, memory: "64Mi" } };
const machine = { volumes: [{ name: "root", storageName: "local", size: "1Gi" }] };

/** With one that is made up, so that the policies are tested while the list is empty. */
const LISTED: readonly NotYet[] = [
  ...NOT_YET,
  { kind: "Guest", field: "spec.machine.driver", value: "Libvirt", instead: "nothing happens" },
];

/** Objects that are in order without a setting. */
const SOUND: Record<NotYet["kind"], object> = {
  Guest: { ...guest, machine: {}, ...machine },
};

/** Objects that have all of the settings together. */
const SETTINGS: readonly [kind: NotYet["kind"], spec: object][] = [
  [
    "Guest",
    {
      ...guest,
      ...machine,
      machine: { driver: "Libvirt" },
    },
  ],
];

let controlPlane: ControlPlane;
before(async () => {
  if (skip) return;
  controlPlane = await startApi();
  await controlPlane.kubectl(["apply", "--server-side", "-f", "-"], { input: renderNotYetPolicies(LISTED) });
  await controlPlane.kubectl([
    "apply",
    "--server-side",
    "-f",
    join(import.meta.dirname, "admission/fence-credentials.yaml"),
  ]);
  await until(
    "the policies are in force",
    async () => (await warnings(...(SETTINGS[0] as [string, object]))).length > 0,
  );
});
after(() => controlPlane?.stop());

/** The settings that the API server warns of. */
async function warnings(kind: string, spec: object): Promise<string[]> {
  const name = kind === "ReplicationJob" ? "web1.n2" : "web1";
  const object = { apiVersion: API_VERSION, kind, metadata: { name, namespace: "default" }, spec };
  const args = ["create", "--dry-run=server", "--validate=strict", "-f", "-"];
  const { stderr } = await controlPlane.kubectl(args, { input: JSON.stringify(object) });
  return [...stderr.matchAll(/: (spec\S*(?:: \S+)?) has no effect in this version: /g)].map(
    ([, setting = ""]) => setting,
  );
}

it("warns of each setting that has no effect", { skip }, async () => {
  const warned = await Promise.all(
    SETTINGS.map(async ([kind, spec]) => (await warnings(kind, spec)).map((setting) => `${kind} ${setting}`)),
  );
  const all = LISTED.map((each) => `${each.kind} ${settingOf(each)}`);
  assert.deepEqual([...new Set(warned.flat())].sort(), all.sort());
});

it("warns of a credential among the parameters of a fence device", { skip }, async () => {
  const said = async (parameters) => {
    const spec = { fencing: { devices: [{ name: "pdu", agent: "fence_apc_snmp", parameters }] } };
    const object = {
      apiVersion: API_VERSION,
      kind: "ClusterNode",
      metadata: { name: "n1", namespace: "default" },
      spec,
    };
    const args = ["create", "--dry-run=server", "-f", "-"];
    return (await controlPlane.kubectl(args, { input: JSON.stringify(object) })).stderr;
  };
  await until("the warning", async () => /has a credential among/.test(await said({ community: "private" })));
  assert.equal(await said({ plug: "1" }), "");
});

for (const [kind, spec] of Object.entries(SOUND))
  it(`does not warn of a ${kind} without them`, { skip }, async () => assert.deepEqual(await warnings(kind, spec), []));
