import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { delimiter, dirname } from "node:path";
import { after, before, describe, it } from "node:test";
import { execa } from "execa";
import { controllersClient, RELEASE_NAMESPACE } from "../../charts/quorate/testing.ts";
import { CLUSTERS, COROSYNC_CONFIG, COROSYNC_KEYS } from "../../crds/index.ts";
import { type Clock, systemClock } from "../../lib/clock.ts";
import { CONFIG_MAPS, KubeClient, SECRETS } from "../../lib/kube/index.ts";
import { type ControlPlane, whyNoControlPlane } from "../../lib/kube/testing/control-plane/index.ts";
import type { RunningController } from "../runtime/index.ts";
import {
  applyAll,
  condition,
  eventually,
  FakeAgent,
  FakeRing,
  must,
  startApi,
  startMembership,
} from "./testing/index.ts";

const skip = whyNoControlPlane() ?? false;
const namespace = "lab";
const names = ["n1", "n2", "n3"];

describe("a cluster whose key is lost while it runs", { skip }, () => {
  let controlPlane: ControlPlane;
  let client: KubeClient;
  let controller: RunningController;
  /** The key in base64, as the members have it in /etc/corosync. */
  let key: string;
  let version: string | undefined;
  const ring = new FakeRing();
  const agents: FakeAgent[] = [];
  /** The key's presence is cached for half a minute. */
  let aheadMs = 0;
  const clock: Clock = {
    elapsedMs: () => systemClock.elapsedMs() + aheadMs,
    wallMs: () => systemClock.wallMs(),
    sleep: (ms, signal) => systemClock.sleep(ms, signal),
  };

  const secret = { namespace: RELEASE_NAMESPACE, name: COROSYNC_KEYS };
  const kept = async () => (await client.get(SECRETS, secret))?.data;
  const clusterIs = (ready: string) =>
    eventually(
      `Cluster Ready=${ready}`,
      () => must(client, CLUSTERS, namespace, "lab"),
      (object) => assert.equal(condition(object, "Ready"), ready),
    );
  const published = async () => (await must(client, CONFIG_MAPS, namespace, COROSYNC_CONFIG)).metadata.resourceVersion;

  before(async () => {
    controlPlane = await startApi();
    client = KubeClient.fromKubeconfig(controlPlane.kubeconfig);
    await controlPlane.kubectl(["create", "namespace", namespace]);
    const mine = await controllersClient(controlPlane);
    controller = await startMembership({ client: mine, releaseNamespace: RELEASE_NAMESPACE, clock });
    await applyAll(controlPlane, namespace, [
      { kind: "Cluster", metadata: { name: "lab" }, spec: { links: [{ network: "10.6.0.0/24" }] } },
      ...names.map((name) => ({ kind: "ClusterNode", metadata: { name }, spec: {} })),
    ]);
    for (const [index, node] of names.entries())
      agents.push(new FakeAgent({ client, ring, namespace, node, addresses: [`10.6.0.${index + 1}/24`] }));
    await clusterIs("True Ready");
    key = (await kept())?.[namespace] ?? "";
    version = await published();
  });
  after(async () => {
    for (const agent of agents) await agent.stop();
    await controller?.stop();
    await controlPlane?.stop();
  });

  const comesBack = async (data: Record<string, string>) => {
    aheadMs += 30_000;
    await eventually("the key is kept again", kept, (found) => assert.deepEqual(found, data));
    const object = await clusterIs("True Ready");
    assert.equal(object.status?.keyRecipient, undefined, "nobody is asked for it any more");
    assert.equal(await published(), version, "nothing was published for it");
    assert.ok(agents.every(({ loaded }) => loaded.join() === "1"));
  };

  it("gets it from its members when the Secret is deleted", async () => {
    await client.delete(SECRETS, secret);
    await comesBack({ [namespace]: key });
  });

  it("recovers it when only its entry is gone, even if one host supplies another key", async () => {
    const [liar] = agents;
    assert.ok(liar);
    liar.key.bytes = randomBytes(256);
    const other = Buffer.from("of another cluster").toString("base64");
    await client.mergePatch(SECRETS, secret, { data: { [namespace]: null, other } }, { fieldManager: "test" });
    await comesBack({ other, [namespace]: key });
    liar.key.bytes = Buffer.from(key, "base64");
  });

  it("keeps a wrong key until a person removes it with the command of the condition", async () => {
    const wrong = randomBytes(256).toString("base64");
    await client.mergePatch(SECRETS, secret, { data: { [namespace]: wrong, other: null } }, { fieldManager: "test" });
    aheadMs += 30_000;
    const object = await clusterIs("False KeyDiffers");
    assert.equal(condition(object, "Quorate"), "True Quorate", "what runs goes on");
    assert.deepEqual(await kept(), { [namespace]: wrong });
    const message = object.status?.conditions?.find(({ type }) => type === "ConfigInSync")?.message ?? "";
    const [, command] = /the key is taken from the members: (kubectl .*)$/.exec(message) ?? [];
    assert.ok(command, message);
    const PATH = `${dirname(controlPlane.binaries.kubectl ?? "")}${delimiter}${process.env.PATH}`;
    await execa("sh", ["-ec", command], { env: { KUBECONFIG: controlPlane.kubeconfig, PATH } });
    await comesBack({ [namespace]: key });
  });
});
