import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { pino } from "pino";
import { authorityController } from "../../controllers/certificates/index.ts";
import { runController } from "../../controllers/runtime/index.ts";
import {
  CLUSTER_PEERS,
  CLUSTERS,
  GUEST_MIRRORS,
  GUESTS,
  MIRROR_ANNOTATION,
  MIRRORS,
  PROMOTIONS,
  WITHOUT_PEER_ANNOTATION,
} from "../../crds/index.ts";
import { startApi } from "../../crds/testing/index.ts";
import { systemClock } from "../../lib/clock.ts";
import { CONFIG_MAPS, KubeClient } from "../../lib/kube/index.ts";
import { whyNoControlPlane } from "../../lib/kube/testing/control-plane/index.ts";
import { until } from "../../lib/kube/testing/until.ts";
import { fingerprintsOf, withoutRevoked } from "../../lib/trust-roots.ts";
import { startPlugin } from "../console/testing/index.ts";
import { agoOf, condition, labDrafts } from "../testing/lab.ts";
import { putAll, setStatus } from "../ui/testing/objects.ts";

const SITES = ["east", "west", "north"];

/**
 * Three clusters under one API server, with real authorities. The test writes the other statuses;
 * e2e/scenarios/two-sites.lab.test.ts has real ones.
 */
describe("kubectl quorate peer, mirror and promote", { skip: whyNoControlPlane() ?? false }, () => {
  const undo = new AsyncDisposableStack();
  const ago = agoOf(Date.now());
  let client, kubeconfig;

  const start = (namespace, words) => startPlugin({ kubeconfig, namespace }, ...words.split(" "));
  const status = (namespace, kind, name, status) => setStatus(client, namespace, { kind, metadata: { name }, status });
  const peers = async (namespace) => (await client.list(CLUSTER_PEERS, { namespace })).items;
  const rootOf = async (namespace) =>
    (await client.get(CONFIG_MAPS, { namespace, name: "quorate-ca" }))?.data["ca.crt"];
  const unrevoked = async (namespace, roots) =>
    withoutRevoked(roots, (await client.list(CLUSTERS, { namespace })).items[0].metadata.annotations);
  const trusts = async (namespace, name, other) =>
    assert.deepEqual(
      fingerprintsOf(
        await unrevoked(namespace, (await client.get(CLUSTER_PEERS, { namespace, name })).spec.trustRoots),
      ),
      fingerprintsOf([await rootOf(other)]),
    );

  async function passes(namespace, words) {
    const { exitCode, stdout, stderr } = await start(namespace, words).ended;
    assert.equal(exitCode, 0, stderr);
    return stdout;
  }

  async function fails(namespace, words, code, why) {
    const { exitCode, stderr } = await start(namespace, words).ended;
    assert.match(stderr, why);
    assert.equal(exitCode, code);
  }

  async function publishRoots() {
    for (const { metadata } of (await client.list(CLUSTER_PEERS)).items)
      await status(metadata.namespace, "ClusterPeer", metadata.name, {
        observedGeneration: metadata.generation,
        localTrustRoots: [await rootOf(metadata.namespace)],
        conditions: [condition("Ready", "True", "Connected")],
      });
  }

  before(async () => {
    const controlPlane = undo.use(await startApi());
    ({ kubeconfig } = controlPlane);
    client = KubeClient.fromKubeconfig(kubeconfig);
    const drafts = labDrafts(ago).filter(({ kind }) => kind === "Cluster" || kind === "Guest");
    for (const site of SITES) {
      await controlPlane.kubectl(["create", "namespace", site]);
      const storages = [{ name: site === "west" ? "pool" : "tank", type: "ZFS", dataset: "tank/guests" }];
      const own = drafts.map((draft) =>
        draft.kind === "Cluster" ? { ...draft, spec: { ...draft.spec, storages } } : draft,
      );
      await putAll(client, site, own);
    }
    const parts = { client, clock: systemClock, log: pino({ level: "silent" }), releaseNamespace: "default" };
    const running = await runController(authorityController(parts), parts);
    undo.defer(() => running.stop());
    for (const site of SITES) await until(`the authority of ${site}`, () => rootOf(site));
    let publishing;
    const timer = setInterval(() => (publishing ??= publishRoots().finally(() => (publishing = undefined))), 100);
    undo.defer(() => {
      clearInterval(timer);
      return publishing;
    });
  });
  after(() => undo.disposeAsync());

  it("makes nothing at either site if something is wrong", async () => {
    const pair = "peer pair west --peer-namespace west";
    await Promise.all([
      fails("east", `${pair} --peer-address 192.0.2.1 --storage tank`, 64, /west has no storage "tank"; it has pool/),
      fails("east", `${pair} --address not/one`, 1, /not an address/),
      fails("east", pair, 64, /neither site could reach the other/),
      fails("east", "peer pair west --peer-namespace east", 64, /this cluster itself/),
      fails("east", "peer pair west --token quorate-peer-1.eyJyb290cyI6", 64, /truncated/),
    ]);
    assert.deepEqual((await client.list(CLUSTER_PEERS)).items, []);
  });

  it("pairs two sites at once, each with the other's names", async () => {
    const flags =
      "--as east --peer-address 192.0.2.1,192.0.2.2 --guests web*,db1 --storage tank=pool --bridge br0 --room 5Gi";
    assert.match(
      await passes("east", `peer pair west --peer-namespace west ${flags}`),
      /west: connected\neast: connected/,
    );
    const [[west], [east]] = [await peers("east"), await peers("west")];
    assert.deepEqual([west.spec.addresses, east.spec.addresses], [["192.0.2.1", "192.0.2.2"], undefined]);
    const accept = { guestNames: ["web*", "db1"], bridges: [{ from: "br0", to: "br0" }], room: "5Gi", copies: 1 };
    assert.deepEqual(west.spec.accept, { ...accept, storages: [{ from: "pool", to: "tank" }] });
    assert.deepEqual(east.spec.accept, { ...accept, storages: [{ from: "tank", to: "pool" }] });
    await trusts("east", "west", "west");
    await trusts("west", "east", "east");
  });

  it("rotates the authority, revokes a peer, and trusts it again", async () => {
    const old = await rootOf("east");
    await passes("east", "peer rotate west --peer-namespace west");
    assert.notEqual(await rootOf("east"), old);
    await trusts("west", "east", "east");
    const [current, west] = [await rootOf("east"), await rootOf("west")];
    assert.deepEqual(await unrevoked("west", [old, current, current + old]), [current]);
    await passes("east", "peer revoke west");
    assert.deepEqual((await peers("east"))[0].spec.trustRoots, []);
    const manifest = { metadata: { namespace: "east", name: "west" }, spec: { trustRoots: [west] } };
    const applied = await client.apply(CLUSTER_PEERS, manifest, { fieldManager: "git", force: true });
    assert.deepEqual(await unrevoked("east", applied.spec.trustRoots), []);
    const [{ managedFields }] = (await client.list(CLUSTERS, { namespace: "east" })).items.map((one) => one.metadata);
    assert.match(JSON.stringify(managedFields.find(({ manager }) => manager === "quorate-plugin")), /revoked/);
    await passes("east", "peer pair west --peer-namespace west");
    await trusts("east", "west", "west");
    assert.deepEqual(
      (await peers("west")).map(({ spec }) => spec.accept.room),
      ["5Gi"],
    );
  });

  it("pairs by tokens, and rejects a token for another name or site", async () => {
    const tokenOf = async (site, words) => /--token (\S+)/.exec(await passes(site, words))[1];
    const north = await tokenOf("north", "peer pair west --address 192.0.2.9:9000");
    await Promise.all([
      fails("north", `peer pair west --token ${north}`, 64, /this token is of this site/),
      fails("west", `peer pair east --token ${north}`, 1, /"east" trusts another authority/),
    ]);
    const west = await tokenOf("west", `peer pair north --token ${north} --guests web1`);
    await fails("west", `peer pair twin --token ${north}`, 1, /is ClusterPeer "north" already/);
    assert.match(await passes("north", `peer pair west --token ${west}`), /west: connected/);
    await trusts("north", "west", "west");
    await trusts("west", "north", "north");
    assert.deepEqual((await peers("west")).at(-1).spec.addresses, ["192.0.2.9:9000"]);
  });

  it("creates a Mirror, and follows each guest to the end of its first run", async () => {
    await fails("east", "mirror create all web1 web9", 1, /no Guest "web9"/);
    using plugin = start("east", "mirror create all web1 db1 --interval 30s --bandwidth 5M");
    const { spec } = await until("the Mirror", () => client.get(MIRRORS, { namespace: "east", name: "all" }));
    assert.deepEqual([spec.peerName, spec.intervalSeconds, spec.bandwidth], ["west", 30, "5M"]);
    const transfer = { state: "Running", bytes: 2 ** 20, total: 2 ** 22 };
    await putAll(client, "east", [record("web1", "west", { transfer }), record("db1", "west", {})]);
    await status("east", "Mirror", "all", { observedGeneration: 1, guests: 2 });
    await plugin.untilPrinted("stderr", /web1: sending, 25 %/);
    const sent = {
      epoch: 0,
      snapshotName: "quorate-1",
      dataTime: ago(1),
      runNow: spec.runNow,
      bytes: 2 ** 22,
      full: true,
    };
    await status("east", "GuestMirror", "web1", { sent, transfer: null, dataTime: ago(3 * 86_400) });
    await status("east", "GuestMirror", "db1", {
      transfer: { state: "Failed", reason: "NoSpace", message: "west has no room" },
      conditions: [
        condition("Ready", "False", "NoSpace", "west has no room"),
        condition("Diverged", "False", "InLine"),
      ],
    });
    const { exitCode, stdout, stderr } = await plugin.ended;
    assert.match(stdout, /web1: sent 4.0 MiB, in full/);
    assert.match(stdout, /db1: NoSpace: west has no room/);
    assert.deepEqual([exitCode, /not sent: db1\./.test(stderr)], [1, true]);
  });

  it("reports a Mirror that selects no guest", async () => {
    assert.match((await start("east", "mirror create none -l tier=typo").ended).stderr, /selects no Guest/);
    assert.match((await start("east", "mirror").ended).stderr, /^Mirror none has no guests/);
  });

  it("shows peers and mirrors in status, also as they change", async () => {
    using plugin = start("east", "status --watch");
    await plugin.untilPrinted(
      "stdout",
      /PEERS\n.*\nwest +yes.*\n\nMIRRORS\n.*\ndb1 .* never .*\nweb1 +all +west +Primary +0 .* 3d /,
    );
    await plugin.untilPrinted("stdout", /\nGuestMirror db1 +Ready=False NoSpace: west has no room/);
    await status("east", "GuestMirror", "web1", { conditions: [condition("Diverged", "True", "PeerPromoted")] });
    await plugin.untilPrinted("stdout", /GuestMirror web1 +Diverged=True/);
  });

  it("lets a guest start without its peer only on a confirmation", async () => {
    await status("east", "GuestMirror", "db1", {
      contactRequest: "first",
      clearance: { witnesses: ["a boot that is over"] },
      conditions: [condition("Ready", "False", "WaitsForPeer")],
    });
    await fails("east", "mirror confirm-primary db1", 64, /it will run at both sites/);
    await passes("east", "mirror confirm-primary db1 --yes");
    const { metadata } = await client.get(GUEST_MIRRORS, { namespace: "east", name: "db1" });
    assert.equal(metadata.annotations[WITHOUT_PEER_ANNOTATION], "first");
  });

  it("at the standby, reports where a guest runs and does not start it", async () => {
    const metadata = { annotations: { [MIRROR_ANNOTATION]: "web1" } };
    await client.mergePatch(GUESTS, { namespace: "east", name: "web1" }, { metadata }, { fieldManager: "test" });
    await status("east", "GuestMirror", "web1", { role: "Standby", phase: "Following" });
    await fails("east", "start web1", 1, /west is the primary of web1; to run it here: kubectl quorate promote/);
    assert.match(await passes("east", "why web1"), /west is its primary/);
  });

  it("promotes without the peer only with both confirmations, and reports the outcome", async () => {
    const standby = { role: "Standby", phase: "Following", dataTime: ago(3 * 86_400) };
    await putAll(client, "west", [record("web1", "east", standby), record("db1", "east", {})]);
    await Promise.all([
      fails("west", "promote web1 --accept-data-age 1h", 64, /confirm with --confirm-off east/),
      fails("west", "promote web1 --confirm-off east", 64, /web1: 3d.*--accept-data-age/),
      fails("west", "promote web1 --dry-run", 1, /web1 cannot be promoted/),
      fails("west", "promote web1 -o json", 64, /--output needs --dry-run/),
      fails("west", "promote web9", 1, /no GuestMirror "web9"/),
    ]);
    using plugin = start("west", "promote --mirror all --confirm-off east --accept-data-age 1h");
    const [, name] = await plugin.untilPrinted("stdout", /Promotion (\S+) created/);
    assert.deepEqual(
      (await client.list(PROMOTIONS)).items.map(({ spec }) => spec),
      [{ guestNames: ["web1"], type: "Unplanned", confirmPeerIsOff: "east", acceptDataAgeSeconds: 3600 }],
    );
    await status("west", "Promotion", name, { guests: [{ name: "web1", phase: "Waiting", message: "east is asked" }] });
    await plugin.untilPrinted("stderr", /web1: Waiting: east is asked/);
    await status("west", "Promotion", name, {
      phase: "Failed",
      conditions: [condition("Ready", "False", "TooOld", "too old")],
    });
    assert.match((await plugin.ended).stderr, /has failed: too old/);
  });
});

function record(name, peerName, status) {
  const usual = { role: "Primary", phase: "Active", epoch: 0, mirrorName: "all" };
  return { kind: "GuestMirror", metadata: { name }, spec: { peerName, id: name }, status: { ...usual, ...status } };
}
