/** What the API server refuses of the kinds of a second site, with the chart's roles and policies. */
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { agentClient, startApiWithAccess } from "../../charts/quorate/testing.ts";
import { CLUSTER_PEERS, GUEST_MIRRORS, MIRRORS, PROMOTIONS } from "../../crds/index.ts";
import { KubeClient, type ResourceType } from "../../lib/kube/index.ts";
import { type ControlPlane, whyNoControlPlane } from "../../lib/kube/testing/control-plane/index.ts";
import { until } from "../../lib/kube/testing/until.ts";

const namespace = "mirror-rules";
const KEY = { namespace, name: "web" };
const UNPLANNED = { guestNames: ["web"], type: "Unplanned", confirmPeerIsOff: "east", acceptDataAgeSeconds: 60 };
const MIRROR = { peerName: "east", guestNames: ["web"] };

const REFUSED: readonly (readonly [ResourceType, object, RegExp])[] = [
  [CLUSTER_PEERS, { trustRoots: ["-----BEGIN PRIVATE KEY-----"] }, /not a certificate/],
  [CLUSTER_PEERS, { trustRoots: [], addresses: ["https://east.example"] }, /not an address/],
  [CLUSTER_PEERS, { trustRoots: [], accept: { guestNames: ["*-db"] } }, /not the name of a Guest/],
  [CLUSTER_PEERS, { trustRoots: [], accept: { room: "lots" } }, /not a whole number of bytes/],
  [CLUSTER_PEERS, { trustRoots: [], accept: { bridges: [{ from: "vmbr0", to: "lo" }] } }, /not a bridge/],
  [MIRRORS, { peerName: "east" }, /either guestNames or guestSelector/],
  [MIRRORS, { ...MIRROR, guestSelector: {} }, /either guestNames or guestSelector/],
  [MIRRORS, { ...MIRROR, schedule: "0 3 * * *" }, /as in a line of cron/],
  [PROMOTIONS, {}, /either guestNames or mirrorName/],
  [PROMOTIONS, { ...UNPLANNED, confirmPeerIsOff: undefined }, /runs guests twice if the peer is on/],
  [PROMOTIONS, { ...UNPLANNED, acceptDataAgeSeconds: undefined }, /runs guests twice if the peer is on/],
  [PROMOTIONS, { ...UNPLANNED, type: "Planned" }, /a planned promotion loses nothing/],
];

describe("the rules of a second site", { skip: whyNoControlPlane() ?? false }, () => {
  let plane: ControlPlane;
  let admin: KubeClient;
  const create = (client: KubeClient, type: ResourceType, spec: object, dryRun = false) =>
    client.create(type, { metadata: KEY, spec } as never, { dryRun });

  before(async () => {
    plane = await startApiWithAccess();
    admin = KubeClient.fromKubeconfig(plane.kubeconfig);
    await plane.kubectl(["create", "namespace", namespace]);
  });
  after(() => plane?.stop());

  it("names what is wrong with a spec", async () => {
    for (const [type, spec, message] of REFUSED) await assert.rejects(create(admin, type, spec, true), message);
    const addresses = ["192.0.2.7", "east.example:9000", "[2001:db8::7]:8474"];
    await create(admin, CLUSTER_PEERS, { trustRoots: [], addresses, accept: { guestNames: ["*", "web-*"] } }, true);
  });

  it("keeps a Promotion, and the peer of a Mirror, as they were made", async () => {
    await Promise.all([create(admin, PROMOTIONS, UNPLANNED), create(admin, MIRRORS, MIRROR)]);
    const change = (type: ResourceType, spec: object) =>
      admin.mergePatch(type, KEY, { spec }, { fieldManager: "test" });
    await assert.rejects(change(PROMOTIONS, { acceptDataAgeSeconds: 600 }), /cannot be changed/);
    await assert.rejects(change(MIRRORS, { peerName: "north" }), /cannot change/);
  });

  it("lets an agent record what the peer says, and decide nothing", async () => {
    const agent = await agentClient(plane, namespace, "n1");
    await create(agent, GUEST_MIRRORS, { peerName: "east", id: "u" });
    const write = (status: object) =>
      agent.mergePatch(GUEST_MIRRORS, KEY, { status }, { fieldManager: "quorate-agent-n1", subresource: "status" });
    await write({ peer: { role: "Primary", epoch: 1 }, nodes: [{ name: "n1", epoch: 1 }] });
    for (const status of [
      { role: "Primary" },
      { phase: "Active" },
      { epoch: 9 },
      { clearance: { witnesses: ["boot"] } },
    ])
      await assert.rejects(write(status), /that belongs to the controllers/);
    await assert.rejects(write({ nodes: [{ name: "n2", epoch: 9 }] }), /only its own entry/);
    await assert.rejects(create(agent, PROMOTIONS, UNPLANNED, true), /forbidden/);
  });

  it("requires permission to create Guests for a Promotion", async () => {
    const kubectl = (...args: string[]) => plane.kubectl(["-n", namespace, "create", ...args]);
    await kubectl("role", "promoter", "--verb=create", "--resource=promotions.quorate.dev");
    await kubectl("rolebinding", "promoter", "--role=promoter", "--user=pat");
    const pat = KubeClient.fromKubeconfig(await plane.kubeconfigFor({ name: "pat" }));
    const said = () => create(pat, PROMOTIONS, UNPLANNED, true).then(() => "accepted", String);
    await until("the role to count", async () => !/cannot create resource/.test(await said()));
    assert.match(await said(), /needs the right to create Guests/);
  });
});
