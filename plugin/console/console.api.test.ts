import assert from "node:assert/strict";
import { createHash, randomBytes } from "node:crypto";
import { once } from "node:events";
import { appendFileSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { type AddressInfo, createServer, type Server, type Socket } from "node:net";
import { after, before, describe, it } from "node:test";
import { pino } from "pino";
import { machineConsole } from "../../agent/guests/drivers/machine/console.ts";
import { runtimeFolder } from "../../agent/guests/drivers/names.ts";
import { History } from "../../agent/guests/usage/history.ts";
import { FakeHost } from "../../agent/host/testing/fake-host.ts";
import { ConsoleSessions } from "../../agent/operations/console/sessions.ts";
import { GuestLocks } from "../../agent/runtime/index.ts";
import { DiskExports } from "../../agent/storage/exports/index.ts";
import { agentClient, controllersClient, RELEASE_NAMESPACE, startApiWithAccess } from "../../charts/quorate/testing.ts";
import { sessionKey } from "../../controllers/relay/index.ts";
import { type Relay, startRelay } from "../../controllers/relay/server.ts";
import {
  CLUSTER_NODES,
  CLUSTERS,
  CONSOLE_SESSIONS,
  GUEST_IMAGES,
  GUEST_SNAPSHOTS,
  GUEST_TEMPLATES,
  GUESTS,
  type Guest,
} from "../../crds/index.ts";
import { whyNotAvailable } from "../../e2e/tools/index.ts";
import { systemClock as clock } from "../../lib/clock.ts";
import { QuorateError } from "../../lib/errors.ts";
import { EVENTS, KubeClient } from "../../lib/kube/index.ts";
import { type ControlPlane, whyNoControlPlane } from "../../lib/kube/testing/control-plane/index.ts";
import { until } from "../../lib/kube/testing/until.ts";
import { uploadImage } from "../images/upload.ts";
import { createOva } from "../import/ova/index.ts";
import { packOva } from "../import/testing/ova.ts";
import { openGuest } from "./guest.ts";
import type { SessionContext } from "./session.ts";
import { startPlugin, typeOnConsole, type User, vncGreeting } from "./testing/index.ts";
import { OWN_ADDRESS, publishRelays } from "./testing/relays.ts";
import { UsageSession } from "./usage.ts";

const noAddress = OWN_ADDRESS === undefined && "this machine has no address but loopback";
const skip = whyNoControlPlane() ?? whyNotAvailable(["helm"]) ?? noAddress;
const namespace = "lab";
const NODES = ["n1", "n2"] as const;
const log = pino({ level: "silent" });
const fieldManager = "test";

/**
 * Real roles, policies, relays and agents' sessions. Unix sockets play QEMU. One replica of the relay is on a lost
 * node: it never answers.
 */
describe("consoles through the API server", { skip }, () => {
  const stop = new AbortController();
  const hosts = { n1: new FakeHost(), n2: new FakeHost() };
  const servers: Server[] = [];
  const sockets = new Set<Socket>();
  const relays: Relay[] = [];
  const agents: Promise<void>[] = [];
  const received: string[] = [];
  const history = new History();
  const fullNodes = new Set<string>();
  let controlPlane: ControlPlane;
  let admin: KubeClient;
  let guest: Guest;
  let carla: User;

  const folderOn = (node: "n1" | "n2") => hosts[node].path(runtimeFolder({ namespace, name: "web1" }));
  const sessions = async () => (await admin.list(CONSOLE_SESSIONS, { namespace })).items;
  const noSessions = () => until("all sessions are deleted", async () => (await sessions()).length === 0, 60);
  const placeOf = async (name: string): Promise<SessionContext> => {
    const client = KubeClient.fromKubeconfig(await controlPlane.kubeconfigFor({ name }));
    return { client, namespace, clock, signal: stop.signal };
  };
  const setStatus = async (status: object) => {
    guest = await admin.mergePatch(GUESTS, guest.metadata, { status }, { fieldManager, subresource: "status" });
  };
  const listen = async (where: object, serve: (socket: Socket) => void) => {
    const server = createServer((socket) => {
      sockets.add(socket.on("error", () => {}));
      serve(socket);
    });
    servers.push(server);
    await once(server.listen(where), "listening");
    return server;
  };

  async function startAgent(node: "n1" | "n2"): Promise<void> {
    const folder = folderOn(node);
    mkdirSync(folder, { recursive: true });
    await listen({ path: `${folder}/console.sock` }, (s) => s.on("data", (typed) => s.write(`${node}: ${typed}`)));
    if (node === "n1") await listen({ path: `${folder}/vnc.sock` }, (s) => s.resume().write("RFB 003.008\n"));
    await admin.create(CLUSTER_NODES, { metadata: { namespace, name: node }, spec: {} } as never);
    const driver = {
      inspect: async () => [{ versions: [{ name: "taken" }] }],
      snapshots: { open: async () => "/disk.raw", close: async () => {}, opened: async () => [] },
    };
    const ofExports = { host: hosts[node], locks: new GuestLocks(clock), storages: { of: () => driver } };
    const agent = new ConsoleSessions({
      node,
      namespace,
      clock,
      log,
      client: await agentClient(controlPlane, namespace, node),
      relayNamespace: () => RELEASE_NAMESPACE,
      guest: () => guest,
      exports: new DiskExports({ ...ofExports, node, namespace, log, client: admin }),
      console: () => machineConsole(hosts[node]),
      usage: {
        history: { read: (range, uid) => (uid ? new History() : history).read(range, 30_000) },
        pools: { read: async () => [{ name: node }] },
      },
      receiveImage: async (name, data) => {
        const hash = createHash("sha256");
        for await (const chunk of data) {
          if (fullNodes.has(node)) throw new QuorateError("NoSpace", "the disk is full");
          hash.update(chunk);
        }
        received.push(`${node} ${name} sha256:${hash.digest("hex")}`);
      },
    });
    agents.push(agent.run(stop.signal));
  }

  before(async () => {
    controlPlane = await startApiWithAccess();
    admin = KubeClient.fromKubeconfig(controlPlane.kubeconfig);
    await controlPlane.kubectl(["apply", "-f", "-"], { input: OBJECTS });
    guest = (await admin.get(GUESTS, { namespace, name: "web1" })) as Guest;
    await setStatus({ nodeName: "n1", state: "Running" });
    relays.push(await startRelay(0, OWN_ADDRESS), await startRelay(0, OWN_ADDRESS));
    const lost = await listen({ port: 0, host: OWN_ADDRESS }, () => {});
    await publishRelays(controlPlane, [...relays.map(({ port }) => port), (lost.address() as AddressInfo).port]);
    for (const node of NODES) await startAgent(node);
    carla = { kubeconfig: await controlPlane.kubeconfigFor({ name: "carla" }), namespace };
  });

  after(async () => {
    stop.abort();
    await Promise.all([...agents, ...relays.map((relay) => relay.close())]);
    for (const socket of sockets) socket.destroy();
    for (const server of servers) server.close();
    for (const node of NODES) hosts[node][Symbol.dispose]();
    await controlPlane?.stop();
  });

  it("admits a session only with the right to what it opens, and in the user's own name", async () => {
    const verdict = async (user: string, change: object = {}) => {
      const spec = { type: "Serial" as const, targetName: "web1", nodeName: "n9", user, publicKey: "x", ...change };
      const metadata = { namespace, name: "try" };
      const { client } = await placeOf(user);
      return client.create(CONSOLE_SESSIONS, { metadata, spec }).then(
        () => admin.delete(CONSOLE_SESSIONS, metadata).then(() => "admitted"),
        (error: Error) => error.message,
      );
    };
    await until("the policy is in force", async () => /write "carla"/.test(await verdict("carla", { user: "ada" })));
    assert.equal(await verdict("carla"), "admitted");
    assert.equal(await verdict("ada"), "admitted");
    assert.match(await verdict("carla", { type: "Upload" }), /may not upload images/);
    assert.match(await verdict("carla", { type: "Exec" }), /may not run commands in guest "web1"/);
    assert.equal(await verdict("ada", { type: "Exec" }), "admitted");
    const disk = { type: "Export", targetName: "web1.root", snapshotName: "first" };
    assert.equal(await verdict("ada", disk), "admitted");
    for (const user of ["carla", "otto"]) assert.match(await verdict(user, disk), /may not export the disk/);
    assert.match(await verdict("ada", { ...disk, targetName: "web1" }), /write GUEST\.VOLUME/);
    assert.match(await verdict("otto"), /may not open the console/);
    const usage = { type: "Usage", targetName: "node.usage" };
    assert.equal(await verdict("otto", usage), "admitted");
    assert.match(await verdict("otto", { type: "Usage" }), /write node\.usage/);
    assert.match(await verdict("carla", usage), /may not read the usage of node "n9"/);
    assert.match(await verdict("nina", usage), /cannot create resource "consolesessions"/);
    // Vera may view everything, may create sessions, and has the console of db1.
    for (const type of ["Serial", "VNC", "Log"])
      assert.match(await verdict("vera", { type }), /may not open the console of guest "web1"/);
    assert.equal(await verdict("vera", { targetName: "db1" }), "admitted");
    assert.match(await verdict("uma"), /may not open the console/);
  });

  it("lets only its own agent and the controllers answer or delete a session", async () => {
    const metadata = { namespace, name: "elsewhere" };
    const { publicKey } = sessionKey();
    const { client } = await placeOf("carla");
    const spec = { type: "Log" as const, targetName: "web1", nodeName: "n9", user: "carla", publicKey };
    await client.create(CONSOLE_SESSIONS, { metadata, spec });
    const other = await agentClient(controlPlane, namespace, "n2");
    const answer = (who: KubeClient) =>
      who.applyStatus(CONSOLE_SESSIONS, { metadata, status: { publicKey } }, { fieldManager });
    await assert.rejects(answer(other), /belongs to node "n9"/);
    await assert.rejects(answer(client), { reason: "Forbidden" });
    await assert.rejects(other.delete(CONSOLE_SESSIONS, metadata), /the agent of node "n2" may/);
    assert.equal(await (await controllersClient(controlPlane)).delete(CONSOLE_SESSIONS, metadata), true);
  });

  it("exports a snapshot from a copy; an interrupted export leaves neither file nor snapshot", async () => {
    const ada = { kubeconfig: await controlPlane.kubeconfigFor({ name: "ada" }), namespace };
    const [folder, disk] = [hosts.n1.path("/out"), Buffer.concat([Buffer.alloc(200_000), randomBytes(300_000)])];
    mkdirSync(folder);
    writeFileSync(hosts.n2.path("/disk.raw"), disk);
    const command = ["export-disk", "web1", "root", "--file", `${folder}/web1.raw`];
    const interrupted = startPlugin(ada, ...command);
    await interrupted.untilPrinted("stderr", /taking the snapshot/).finally(interrupted[Symbol.dispose]);
    assert.equal((await interrupted.ended).exitCode, 130);
    assert.deepEqual([readdirSync(folder), (await admin.list(GUEST_SNAPSHOTS, { namespace })).items], [[], []]);

    const metadata = { namespace, name: "first" };
    const status = { snapshotName: "taken", nodeNames: ["n2"], volumes: [{ name: "root", storageName: "tank" }] };
    await admin.create(GUEST_SNAPSHOTS, { metadata, spec: { guestName: "web1" } });
    await admin.applyStatus(GUEST_SNAPSHOTS, { metadata, status }, { fieldManager });
    const { exitCode, stderr } = await startPlugin(ada, ...command, "--snapshot=first", "--node=n2").ended;
    assert.equal(exitCode, 0, stderr);
    assert.ok(readFileSync(`${folder}/web1.raw`).equals(disk));
    await noSessions();
  });

  it("types from a pipe, leaves an event with the user's name, and no session", async () => {
    assert.equal(await typeOnConsole(carla, "web1", "hello", /hello\n/), "n1: hello\n");
    const event = await until("the event", async () =>
      (await admin.list(EVENTS, { namespace })).items.find(({ reason }) => reason === "ConsoleOpened"),
    );
    assert.match(event.note ?? "", /^user "carla" opened the serial console on node n1/);
    assert.equal(event.regarding.uid, guest.metadata.uid);
    await noSessions();
  });

  it("names who has the serial console; deleting that session ends it", async () => {
    const { tunnel } = await openGuest(await placeOf("ada"), { name: "web1", type: "Serial" });
    const [first] = await sessions();
    const refused = openGuest(await placeOf("carla"), { name: "web1", type: "Serial" });
    await assert.rejects(refused, new RegExp(`user "ada" has the serial console.* ${first?.metadata.name} `));
    tunnel.resume();
    await admin.delete(CONSOLE_SESSIONS, first?.metadata ?? assert.fail());
    await until("the tunnel is closed", () => tunnel.destroyed, 60);
    await noSessions();
  });

  it("answers an operator's requests for usage in one session", async () => {
    const end = new AbortController();
    const usage = new UsageSession({ ...(await placeOf("otto")), signal: end.signal }, "n2");
    history.add(0, 10_000, [1, 2, 3, 4, null, null]);
    assert.deepEqual(await Promise.all([usage.history("Hour"), usage.history("Day", "u1"), usage.pools()]), [
      { stepSeconds: 10, points: [[20, 1, 2, 3, 4, null, null]] },
      { stepSeconds: 300, points: [] },
      [{ name: "n2" }],
    ]);
    assert.equal((await sessions()).length, 1);
    await assert.rejects(usage.history("Week"), /does not know this request/);
    assert.deepEqual(await usage.pools(), [{ name: "n2" }]);
    end.abort();
    await noSessions();
  });

  it("replays the end of the log before the console, in whole lines", async () => {
    writeFileSync(`${folderOn("n1")}/console.log`, `${"older\n".repeat(30_000)}login: `);
    const { tunnel, replayed } = await openGuest(await placeOf("carla"), {
      name: "web1",
      type: "Serial",
      replay: true,
    });
    tunnel.write("root");
    const [echo] = await once(tunnel, "data");
    tunnel.destroy();
    assert.deepEqual([String(replayed), String(echo)], [`${"older\n".repeat(10_921)}login: `, "n1: root"]);
    await noSessions();
  });

  it("serves the screen on a loopback port", async () => {
    assert.equal(await vncGreeting(carla, "web1"), "RFB 003.008\n");
    await noSessions();
  });

  it("prints the log without its control characters", async () => {
    writeFileSync(`${folderOn("n1")}/console.log.1`, "older\r\n".repeat(30_000));
    writeFileSync(`${folderOn("n1")}/console.log`, "[\x1b[0;32m OK \x1b[0m] up\r\n\x1b]52;c;aGk=\x07\r\n");
    const stdout = `${"older\n".repeat(30_000)}[ OK ] up\n\\x1b]52;c;aGk=\\x07\n`;
    assert.deepEqual(await startPlugin(carla, "logs", "web1").ended, { exitCode: 0, stdout, stderr: "" });
  });

  it("follows a guest that moves, with console and log", async () => {
    using serial = startPlugin(carla, "console", "web1");
    using logs = startPlugin(carla, "logs", "web1", "--follow");
    await serial.untilPrinted("stderr", /connected to web1 on n1/);
    await logs.untilPrinted("stdout", /x07\n$/);
    appendFileSync(`${folderOn("n1")}/console.log`, "power down\n");
    await logs.untilPrinted("stdout", /x07\npower down\n$/);
    await setStatus({ state: "Stopped" });
    for (const socket of sockets) socket.destroy();
    await serial.untilPrinted("stderr", /waiting: guest "web1" is not running/);
    serial.stdin.write("again\n");
    writeFileSync(`${folderOn("n2")}/console.log`, "boots\n");
    await setStatus({ nodeName: "n2", state: "Running" });
    await serial.untilPrinted("stdout", /^n2: again\n$/);
    await logs.untilPrinted("stdout", /x07\npower down\nboots\n$/);
  });

  it("fails instead of sending piped input that follows a possible gap", async () => {
    await noSessions();
    using serial = startPlugin(carla, "console", "web1");
    await serial.untilPrinted("stderr", /connected to web1/);
    // The guest receives half a line, and the connection breaks before it answers.
    await until("the guest's connection", () => [...sockets].some((socket) => !socket.destroyed));
    for (const socket of sockets) socket.removeAllListeners("data").on("data", () => socket.destroy());
    serial.stdin.write("rm -r /");
    await serial.untilPrinted("stderr", /disconnected/);
    serial.stdin.write("x\n");
    const { exitCode, stderr } = await serial.ended;
    assert.equal(exitCode, 1);
    assert.match(stderr, /the rest is not sent/);
  });

  it("exits when its piped input ends after the guest has stopped", async () => {
    await noSessions();
    using serial = startPlugin(carla, "console", "web1");
    await serial.untilPrinted("stderr", /connected to web1/);
    await setStatus({ state: "Stopped" });
    for (const socket of sockets) socket.destroy();
    await serial.untilPrinted("stderr", /waiting: guest "web1" is not running/);
    serial.stdin.end();
    assert.equal((await serial.ended).exitCode, 0);
    await setStatus({ state: "Running" });
  });

  it("says why a machine has no screen", async () => {
    const opening = openGuest(await placeOf("carla"), { name: "web1", type: "VNC" });
    await assert.rejects(opening, { reason: "NotStarted", message: /has no screen yet; if an older release/ });
    await noSessions();
  });

  it("vnc fails for a stopped machine, and waits for the screen of one that runs", async () => {
    await setStatus({ state: "Stopped" });
    const { exitCode, stderr } = await startPlugin(carla, "vnc", "web1").ended;
    assert.notEqual(exitCode, 0);
    assert.match(stderr, /is not running/);
    await setStatus({ state: "Running" });
    {
      using plugin = startPlugin(carla, "vnc", "web1");
      await plugin.untilPrinted("stderr", /waiting: .*has no screen yet/);
      await listen({ path: `${folderOn("n2")}/vnc.sock` }, (s) => s.resume().write("RFB 003.008\n"));
      await plugin.untilPrinted("stdout", /vnc:\/\//);
    }
    await noSessions();
  });

  it("uploads without the console right, continues after a node that fails, and sends again only to that", async () => {
    const file = hosts.n1.path("/Debian_13.qcow2");
    const content = randomBytes(6_000_001);
    const digest = `sha256:${createHash("sha256").update(content).digest("hex")}`;
    writeFileSync(file, content);
    const place = await placeOf("uma");
    const lines: string[] = [];
    const upload = () => uploadImage(place, file, {}, { line: (line) => lines.push(line), progress: () => {} });
    fullNodes.add("n1");
    await assert.rejects(upload(), /GuestImage "debian-13" is missing on n1;/);
    const status = { nodes: [{ name: "n2", state: "Ready", observedGeneration: 1 }] };
    const key = { namespace, name: "debian-13" };
    await admin.mergePatch(GUEST_IMAGES, key, { status }, { fieldManager, subresource: "status" });
    fullNodes.clear();
    await upload();
    assert.deepEqual(lines, [
      ...[`GuestImage debian-13 created, ${digest}`, "n1: failed: the disk is full", "n2: stored"],
      ...["n1: stored", "n2: has it already"],
    ]);
    assert.deepEqual(received, [`n2 debian-13 ${digest}`, `n1 debian-13 ${digest}`]);
    appendFileSync(file, "x");
    await assert.rejects(upload(), /exists with another digest/);
    await noSessions();
  });

  it("sends the disk of an OVA from within the archive, and creates its template", async () => {
    const spec = { links: [{ network: "10.6.0.0/24" }], storages: [{ name: "tank", type: "ZFS", dataset: "tank" }] };
    await admin.create(CLUSTERS, { metadata: { namespace, name: "lab" }, spec } as never);
    const disk = randomBytes(70_001);
    const [file, place] = [packOva(hosts.n1.path("/"), disk), await placeOf("ada")];
    const create = (bridge: string) => createOva(place, file, { bridge, node: ["n2"] }, { line() {}, progress() {} });
    await create("br0");
    assert.equal(received.at(-1), `n2 mail-gateway-disk-0 sha256:${createHash("sha256").update(disk).digest("hex")}`);
    const template = await admin.get(GUEST_TEMPLATES, { namespace, name: "mail-gateway" });
    assert.equal(template?.spec.volumes?.[0]?.storageName, "tank");
    await create("br0");
    await assert.rejects(create("br1"), /exists with another spec/);
    await noSessions();
  });
});

const binding = (user: string, kind: string, role: string) => `---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: ${user}-${role}, namespace: lab}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ${kind}, name: ${role}}
subjects: [{kind: User, name: ${user}}]
`;

const role = (user: string, rule: string) => `---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: ${user}, namespace: lab}
rules:
  - {apiGroups: [quorate.dev], resources: [consolesessions], verbs: [create, delete]}
  - {apiGroups: [quorate.dev], verbs: [create], ${rule}}
${binding(user, "Role", user)}${binding(user, "ClusterRole", "quorate-view")}`;

const OBJECTS = `
apiVersion: v1
kind: Namespace
metadata: {name: lab}
---
apiVersion: quorate.dev/v1alpha1
kind: Guest
metadata: {name: web1, namespace: lab}
spec:
  resources: {cpu: 1, memory: 96Mi}
  machine: {driver: QEMU, image: tiny}
  volumes: [{name: root, storageName: tank, size: 64Mi}]
${binding("ada", "ClusterRole", "quorate-admin")}
${binding("carla", "ClusterRole", "quorate-console")}
${binding("otto", "ClusterRole", "quorate-operator")}
${role("vera", "resources: [guests/console], resourceNames: [db1]")}
${role("uma", "resources: [guestimages]")}
`;
