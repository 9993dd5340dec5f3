import assert from "node:assert/strict";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { execa } from "execa";
import { API_VERSION, GUESTS } from "../../crds/index.ts";
import { startApi } from "../../crds/testing/index.ts";
import { type Clock, systemClock } from "../../lib/clock.ts";
import { KubeClient } from "../../lib/kube/index.ts";
import { type ControlPlane, whyNoControlPlane } from "../../lib/kube/testing/control-plane/index.ts";
import { collected } from "../testing/steps.ts";
import { check } from "./checks.ts";
import { createAll, readCreateContext, validate } from "./create.ts";
import { follow } from "./follow.ts";
import { objectsOf, type Request } from "./objects.ts";

const repository = join(import.meta.dirname, "../..");
const namespace = "lab";
const REQUEST: Request = {
  namespace,
  name: "web1",
  image: "debian-13",
  cpu: 1,
  memory: "1Gi",
  disk: "10Gi",
  bridge: "br0",
  sshKeys: [],
  password: "secret",
  guestAgent: true,
  ha: true,
  copies: 1,
};

describe("kubectl quorate create guest", { skip: whyNoControlPlane() ?? false }, () => {
  let controlPlane: ControlPlane;
  let client: KubeClient;
  const kubectl = async (args: string[], input = "") =>
    (await controlPlane.kubectl([...args, "-n", namespace], { input })).stdout;
  const put = (kind: string, name: string, spec: object) =>
    kubectl(["apply", "-f", "-"], JSON.stringify({ apiVersion: API_VERSION, kind, metadata: { name }, spec }));
  const setStatus = (object: string, status: object) =>
    kubectl(["patch", object, "--subresource=status", "--type=merge", "-p", JSON.stringify({ status })]);
  const made = async (name: string) => {
    const kinds = "secrets,replicationpolicies,haresources,guests";
    return (await kubectl(["get", kinds, "-l", `quorate.dev/guest=${name}`, "-o", "jsonpath={.items[*].kind}"])).trim();
  };
  const plugin = (flags: string) =>
    execa(join(repository, "bin/kubectl-quorate"), ["create", "guest", "-n", namespace, ...flags.split(" ")], {
      env: { KUBECONFIG: controlPlane.kubeconfig },
      input: "secret\r\n",
      reject: false,
    });

  before(async () => {
    controlPlane = await startApi();
    client = KubeClient.fromKubeconfig(controlPlane.kubeconfig);
    await kubectl([
      "apply",
      ...["00-namespace", "cluster", "nodes"].map((file) => `-f=${repository}/examples/${file}.yaml`),
    ]);
    await put("GuestImage", "debian-13", { url: "http://192.0.2.1/a.qcow2", digest: `sha256:${"0".repeat(64)}` });
  });
  after(() => controlPlane?.stop());

  it("--dry-run prints exactly the objects that it would create", async () => {
    const flags =
      "web1 --image debian-13 --bridge br0 --secure-boot --tpm --password-stdin --ha --copies 1 --synchronous";
    const printed = await plugin(`${flags} --dry-run -o yaml`);
    assert.match(printed.stderr, /^warning: the Secret is printed in plain text/);
    assert.equal(await made("web1"), "");
    assert.equal((await plugin(`${flags} --no-wait`)).exitCode, 0);
    assert.equal(await made("web1"), "Secret ReplicationPolicy HAResource Guest");
    await kubectl(["diff", "--server-side", "-f", "-"], printed.stdout);
    assert.equal(await kubectl(["get", "secret/web1-cloud-init", "-o", "jsonpath={.data.password}"]), btoa("secret"));
    assert.equal(await kubectl(["get", "replicationpolicy/web1", "-o", "jsonpath={.spec.mode}"]), "Synchronous");
    const { machine, volumes } = (await client.get(GUESTS, { namespace, name: "web1" }))?.spec ?? {};
    assert.deepEqual([machine?.firmware, machine?.tpm, volumes?.[0]?.storageName], ["UEFI", "Enabled", "tank"]);
  });

  it("replicates each minute unless it is given a schedule, and says what a failover loses", async () => {
    const { stdout } = await plugin("db2 --image debian-13 --copies 1 --dry-run");
    assert.match(stdout, /^db2 is replicated every minute. If its host fails, a failover loses what it wrote since/m);
    assert.equal(await kubectl(["get", "replicationpolicy/web1", "-o", "jsonpath={.spec.intervalSeconds}"]), "60");
    const scheduled = await plugin("db2 --image debian-13 --copies 1 --schedule 22:30 --dry-run -o json");
    const { schedule, intervalSeconds } = JSON.parse(scheduled.stdout).items[0].spec;
    assert.deepEqual([schedule, intervalSeconds], ["22:30", undefined]);
  });

  it("installs from ISOs with further disks and VLANs, and takes each image only for its use", async () => {
    for (const file of ["setup.iso", "drivers.iso", "root.tar.xz"])
      await put("GuestImage", file.split(".")[0], {
        url: `http://192.0.2.1/${file}`,
        digest: `sha256:${"0".repeat(64)}`,
      });
    const { stdout, stderr } = await plugin(
      "win1 --windows --iso setup --iso drivers --extra-disk data=5Gi --extra-disk log=1Gi:tank --bridge br0 --vlan 7 --trunk 10,20-29 --copies 1 --interval 30s --dry-run -o json",
    );
    assert.equal(stderr, "");
    const [policy, { machine, volumes, stopTimeoutSeconds }] = JSON.parse(stdout).items.map(({ spec }) => spec);
    assert.deepEqual([policy.intervalSeconds, stopTimeoutSeconds], [30, 3600]);
    assert.deepEqual(machine, {
      operatingSystem: "Windows",
      agent: "Enabled",
      hotPlug: "Enabled",
      networks: [{ name: "lan", bridge: "br0", vlan: 7, trunk: ["10", "20-29"], model: "E1000e" }],
      cdDrives: [
        { name: "installer", image: "setup" },
        { name: "cd1", image: "drivers" },
      ],
    });
    assert.deepEqual(
      volumes.map((volume) => Object.values(volume).join()),
      ["root,tank,10Gi,SATA", "data,tank,5Gi,SATA", "log,tank,1Gi,SATA"],
    );
    const context = await readCreateContext(client, namespace);
    for (const [change, message] of [
      [{ image: "setup" }, /is an ISO; .* --iso/],
      [{ image: undefined, imageFile: "Setup.ISO" }, /is an ISO/],
      [{ image: "root" }, /create container/],
      [{ iso: ["debian-13"] }, /--image/],
      [{ isContainer: true }, /create guest/],
      [{ iso: ["typo"] }, /choose drivers or setup,/],
      [{ extraDisk: [{ name: "data", size: "1Gi", storageName: "pool" }] }, /no storage "pool"/],
    ])
      assert.throws(() => check({ ...REQUEST, ...change }, context), message);
  });

  it("what the server refuses leaves nothing behind", async () => {
    const { stderr, exitCode } = await plugin(
      "db1 --image debian-13 --bridge br0 --address 192.0.2.1 --password-stdin --ha",
    );
    assert.equal(exitCode, 1);
    assert.match(stderr, /not an address with a prefix length/);
    await assert.rejects(validate(client, objectsOf(REQUEST, "tank")), /Guest "web1" exists; choose another name/);
    // Somebody takes the name between the check and the creation.
    await put("Guest", "db1", { service: { unit: "db.service" } });
    await assert.rejects(createAll(client, objectsOf({ ...REQUEST, name: "db1" }, "tank")), /nothing was created/);
    assert.equal(await made("db1"), "");
  });

  it("refuses what this cluster cannot do, and names the choices", async () => {
    for (const node of ["n1", "n2", "n3"])
      await setStatus(`clusternode/${node}`, { machines: { architecture: "x86_64", bridges: ["br0"] } });
    const nodes = [{ name: "n2", observedGeneration: 1, state: "Ready", sizeBytes: 3 * 2 ** 30 }];
    await setStatus("guestimage/debian-13", { nodes });
    await put("ReplicationPolicy", "all", { guestSelector: {} });
    const context = await readCreateContext(client, namespace);
    const refusals: [Partial<Request>, RegExp][] = [
      [{ image: "debian13" }, /no GuestImage "debian13"; choose debian-13/],
      [{ storage: "pool" }, /no storage "pool"; choose tank/],
      [{ node: "n4" }, /choose n1 or n2 or n3/],
      [{ bridge: "vmbr0" }, /no node has a bridge "vmbr0"; create it on the hosts, or choose br0/],
      [{ disk: "2Gi" }, /give at least 3Gi/],
      [{ copies: 3 }, /needs 4 nodes/],
      [{ name: "web2" }, /ReplicationPolicy "all" selects web2/],
    ];
    for (const [change, message] of refusals) assert.throws(() => check({ ...REQUEST, ...change }, context), message);
    await assert.rejects(readCreateContext(client, "default"), /has no Cluster/);
  });

  /** Follows web1. Between two polls, the next of these changes happens, and a minute passes. */
  async function followed(...changes: (() => Promise<unknown>)[]) {
    let nowMs = 0;
    const sleep = async () => {
      nowMs += 60_000;
      await changes.shift()?.();
    };
    const clock: Clock = { ...systemClock, elapsedMs: () => nowMs, sleep };
    const { lines, waiter } = collected(3_600_000, clock);
    const guest = await follow(client, REQUEST, waiter);
    return { lines, addresses: guest.status?.addresses };
  }

  it("follows the machine to its address, or to the cause of its failure", async () => {
    const image = (state: string, message: string) =>
      setStatus("guestimage/debian-13", { nodes: [{ name: "n1", observedGeneration: 1, state, message }] });
    await assert.rejects(followed(), /is not ready after 2m: node: being chosen/);
    await setStatus("guest/web1", { nodeName: "n1" });
    await assert.rejects(
      followed(() => image("Failed", "wrong digest")),
      /image: debian-13: wrong digest/,
    );
    await image("Ready", "");
    await assert.rejects(
      followed(() => setStatus("haresource/web1", { state: "Error", message: "no br0" })),
      /start: no br0/,
    );
    await setStatus("haresource/web1", { state: "Started" });
    const silent = await followed(
      () => setStatus("guest/web1", { state: "Running" }),
      () => put("ReplicationJob", "web1.n2", { guestName: "web1", targetNodeName: "n2" }),
      () => setStatus("replicationjob/web1.n2", { lastSyncTime: "2030-01-01T00:00:00Z" }),
    );
    const started = ["node     n1", "image    debian-13"];
    const [disks, running] = ["disks    root, 10Gi on tank", "start    on n1"];
    const copying = ["copies   choosing nodes", "copies   to n2: starting"];
    const copied = ["copies   on n2", "address  waiting for the machine to boot, and its guest agent to answer"];
    assert.deepEqual(silent, {
      lines: [...started, "disks    creating root, 10Gi on tank", disks, running, ...copying, ...copied],
      addresses: undefined,
    });
    assert.deepEqual(await followed(() => setStatus("guest/web1", { addresses: ["192.0.2.7"] })), {
      lines: [...started, disks, running, ...copied, "address  192.0.2.7"],
      addresses: ["192.0.2.7"],
    });
  });
});
