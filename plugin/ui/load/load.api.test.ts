/** Graphs, pools and consoles in Chromium. Screenshots go to build/ui. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { after, afterEach, before, describe, it } from "node:test";
import { pino } from "pino";
import { machineConsole } from "../../../agent/guests/drivers/machine/console.ts";
import { runtimeFolder } from "../../../agent/guests/drivers/names.ts";
import { History } from "../../../agent/guests/usage/history.ts";
import { FakeHost } from "../../../agent/host/testing/fake-host.ts";
import { ConsoleSessions } from "../../../agent/operations/console/sessions.ts";
import { agentClient, RELEASE_NAMESPACE, startApiWithAccess } from "../../../charts/quorate/testing.ts";
import { startRelay } from "../../../controllers/relay/server.ts";
import { CONSOLE_SESSIONS, GUESTS } from "../../../crds/index.ts";
import { whyNotAvailable } from "../../../e2e/tools/index.ts";
import { systemClock as clock } from "../../../lib/clock.ts";
import { KubeClient } from "../../../lib/kube/index.ts";
import { whyNoControlPlane } from "../../../lib/kube/testing/control-plane/index.ts";
import { until } from "../../../lib/kube/testing/until.ts";
import { OWN_ADDRESS, publishRelays } from "../../console/testing/relays.ts";
import { connectTo } from "../../shared/connection.ts";
import { agoOf, labDrafts } from "../../testing/lab.ts";
import { serveUi } from "../server.ts";
import { launchBrowser, newPage, whyNoBrowser } from "../testing/browser.ts";
import { hostReport, putAll, setStatus } from "../testing/objects.ts";

const QEMU = "/usr/bin/qemu-system-x86_64";
const lacking = OWN_ADDRESS === undefined || !existsSync(QEMU) ? "needs QEMU, and an address besides loopback" : false;
const skip = whyNoControlPlane() ?? whyNotAvailable(["helm"]) ?? whyNoBrowser() ?? lacking;
const OUT = join(import.meta.dirname, "../../../build/ui");
const namespace = "lab";
const [MIB, GIB] = [2 ** 20, 2 ** 30];
const NOW_MS = 86_400_000;
const HOSTILE = '<b id="markup">';

/** Waves between these ages in minutes. `size` scales them. */
function samples(fromAge, toAge, size) {
  const history = new History();
  for (let at = NOW_MS - fromAge * 60_000; at <= NOW_MS - toAge * 60_000; at += 10_000) {
    const wave = (period) => (size * (3 + Math.sin(at / period) + Math.sin(at / 9e6) + 0.4 * Math.sin(at / 7e3))) / 6;
    const rates = [wave(2e5) * MIB, wave(5e5) * 6 * MIB, wave(9e4) * 2e5, wave(3e5) * 9e5];
    history.add(at - 10_000, at, [wave(4e5) * 700, (size * 30 + wave(2e6) * 20) * MIB * size, ...rates]);
  }
  return history;
}

/** Real roles, relay, sessions and screens, with fake samples and serial ports. web1 moved from n2 to n1. */
describe("load, pools and consoles in Chromium", { skip }, () => {
  const undo = new AsyncDisposableStack();
  const hosts = { n1: new FakeHost(), n2: new FakeHost() };
  const serials = new Set();
  let controlPlane, admin, guest, page, faults, url, typed;

  const folderOn = (node) => hosts[node].path(runtimeFolder({ namespace, name: "web1" }));
  const open = (path, base = url) => page.goto(`${base}#/${path}`);
  const sees = (text, selector = "main") =>
    page.locator(`${selector}:visible`).filter({ hasText: text }).first().waitFor();
  const uiOf = async (kubeconfig) =>
    undo.use(await serveUi(connectTo({ kubeconfig, namespace }), { port: 0, flags: {} })).url;
  const moveTo = async (nodeName) => {
    await setStatus(admin, namespace, {
      kind: "Guest",
      metadata: { name: "web1" },
      status: { nodeName, lastNodeName: nodeName },
    });
    guest = await admin.get(GUESTS, { namespace, name: "web1" });
  };

  async function shoot(name) {
    for (const [width, colorScheme] of [
      [400, "dark"],
      [400, "light"],
      [1280, "dark"],
      [1280, "light"],
    ]) {
      await page.setViewportSize({ width, height: 800 });
      await page.emulateMedia({ colorScheme });
      await page.screenshot({ path: join(OUT, `${name}-${width}-${colorScheme}.png`), fullPage: true });
      assert.equal(await page.evaluate("document.documentElement.scrollWidth"), width, "nothing sticks out");
    }
  }

  async function startAgent(node, signal) {
    const [ofHost, ofGuest] = [samples(1439, 0, 40), node === "n1" ? samples(20, 0, 1) : samples(600, 20, 1)];
    const volumes = [guest.status.vmid, 999].map((vmid, i) => ({ vmid, isCopy: i > 0, bytes: (300 - 120 * i) * GIB }));
    const space = { used: 640 * GIB, free: 384 * GIB, volumes, recoveryPoints: 24 * GIB };
    const pools = [
      { name: "tank", space: { ...space, snapshots: 120 * GIB } },
      { name: "trees", space: { ...space, free: 40 * GIB } },
      { name: "nas", problem: HOSTILE },
    ];
    const read = (range, uid) =>
      (uid === undefined ? ofHost : uid === guest.metadata.uid ? ofGuest : new History()).read(range, NOW_MS);
    const agent = new ConsoleSessions({
      node,
      namespace,
      clock,
      log: pino({ level: "silent" }),
      client: await agentClient(controlPlane, namespace, node),
      relayNamespace: () => RELEASE_NAMESPACE,
      guest: (name) => (name === "web1" ? guest : undefined),
      console: () => machineConsole(hosts[node]),
      usage: { history: { read }, pools: { read: async () => pools } },
    });
    const running = agent.run(signal);
    undo.defer(() => running);
  }

  async function startSerial(node) {
    mkdirSync(folderOn(node), { recursive: true });
    undo.use(hosts[node]);
    const server = createServer((socket) => {
      serials.add(socket.on("error", () => {}).on("data", (keys) => (typed += keys)));
    });
    await once(server.listen(`${folderOn(node)}/console.sock`), "listening");
    undo.defer(() => void server.close());
  }

  function startScreen(node) {
    const args = ["-S", "-nodefaults", "-m", "16", "-vga", "std", "-vnc", `unix:${folderOn(node)}/vnc.sock`];
    const qemu = spawn(QEMU, args, { stdio: "ignore" });
    undo.defer(() => void qemu.kill("SIGKILL"));
    return qemu;
  }

  before(async () => {
    controlPlane = await startApiWithAccess();
    undo.defer(() => controlPlane.stop());
    admin = KubeClient.fromKubeconfig(controlPlane.kubeconfig);
    await controlPlane.kubectl(["create", "namespace", namespace]);
    await controlPlane.kubectl([
      "create",
      "rolebinding",
      "v",
      "-n",
      namespace,
      "--clusterrole=quorate-view",
      "--user=vera",
    ]);
    await putAll(admin, namespace, labDrafts(agoOf(Date.now())));
    for (const name of ["n1", "n2", "n3"])
      await setStatus(admin, namespace, { kind: "ClusterNode", metadata: { name }, status: hostReport(3, 0.5) });
    await putAll(admin, namespace, [
      {
        kind: "Migration",
        metadata: { name: "web1-1" },
        spec: { guestName: "web1", targetNodeName: "n1" },
        status: { state: "Succeeded", sourceNodeName: "n2" },
      },
    ]);
    await moveTo("n1");
    const relay = await startRelay(0, OWN_ADDRESS);
    undo.defer(() => relay.close());
    await publishRelays(controlPlane, [relay.port]);
    const stop = new AbortController();
    for (const node of ["n1", "n2"]) await startSerial(node);
    for (const node of ["n1", "n2", "n3"]) await startAgent(node, stop.signal);
    undo.defer(() => stop.abort());
    url = await uiOf(controlPlane.kubeconfig);
    const browser = await launchBrowser();
    undo.defer(() => browser.close());
    ({ page, faults } = await newPage(browser));
  });
  afterEach(() => assert.deepEqual(faults.splice(0), []));
  after(() => undo.disposeAsync());

  it("shows a host's graphs and pools through one session", async () => {
    await open("hosts/n1");
    await sees(/CPU of 32 coresUsed \d+ %.*Memory of 256 GiB.*Disk Read \d+ MiB\/s.*Network Received/, ".graphs");
    await sees(
      /tank ZFS tank\/guests640 GiB of 1.0 TiB used 62 %Guests 300 GiBCopies 180 GiBSnapshots 120 GiBRecovery points 24 GiBOther 16 GiBFree 384 GiB/,
      ".pool",
    );
    await sees(HOSTILE, ".pool");
    await page.locator(".pool summary").first().click();
    await sees(/web1Disks300 GiBvmid 999, of no guestCopy180 GiB/, ".pool tbody");
    const hour = await page.locator(".plot path").first().getAttribute("d");
    await page.locator("button", { hasText: "Last day" }).click();
    await until(
      "another graph",
      async () => (await page.locator(".plot path").first().getAttribute("d")).length < hour.length * 0.9,
      120,
    );
    await sees(/keeps its quorum.*web1/s, ".columns");
    await shoot("host-load");
    await page.locator("button", { hasText: "Last hour" }).click();
    assert.equal((await admin.list(CONSOLE_SESSIONS, { namespace })).items.length, 1);
  });

  it("joins a guest's graphs across a move, and shows the moment that the pointer or a key chooses", async () => {
    await open("guests/web1/load");
    await sees("n1", ".plot .move");
    await sees(/ on n1$/, ".moment");
    await shoot("guest-load");
    await page.setViewportSize({ width: 400, height: 800 });
    const tops = await page.locator("main .tabs a").evaluateAll((tabs) => tabs.map((tab) => tab.offsetTop));
    assert.equal(new Set(tops).size, 1, "the tabs are on one line");
    await page.setViewportSize({ width: 1280, height: 800 });
    await page
      .locator(".plot")
      .first()
      .hover({ position: { x: 50, y: 50 } });
    await sees(/ on n2$/, ".moment");
    await page.mouse.move(0, 0);
    await page.locator(".graphs").press("ArrowLeft");
    assert.equal(await page.locator(".cursor").count(), 4);
  });

  it("has a note for a viewer", async () => {
    await open("hosts/n1", await uiOf(await controlPlane.kubeconfigFor({ name: "vera" })));
    await sees("The role quorate-operator allows it", ".load");
  });

  it("opens the console with its recent output, answers no query in it, and shows nothing twice", async () => {
    const text = async () => (await page.locator(".xterm-rows").innerText()).replaceAll(/\s+/g, " ").trim();
    const shows = (expected) => until(expected, async () => (await text()) === expected, 120);
    typed = "";
    writeFileSync(`${folderOn("n1")}/console.log`, "booted\x1b[6n\r\nlogin:");
    await open("guests/web1/console");
    await shows("booted login:");
    await page.keyboard.type("root");
    await until("the keys", () => typed.endsWith("root"), 120);
    assert.equal(typed, "root");
    writeFileSync(`${folderOn("n1")}/console.log`, "booted\r\nlogin: root");
    for (const socket of serials) socket.destroy();
    await shows("booted login: root");
    writeFileSync(`${folderOn("n2")}/console.log`, "resumed");
    await moveTo("n2");
    await shows("booted login: root ── n2 ── resumed");
  });

  it("waits for a screen that is not there at once, reconnects it after a move, and gives it the keyboard back", async () => {
    const hasKeyboard = () =>
      until("the focus", () => page.evaluate("document.activeElement.tagName === 'CANVAS'"), 120);
    await open("guests/web1/screen");
    await sees(/Waiting: .*has no screen/, ".console");
    const source = startScreen("n2");
    await sees("Connected on n2", ".console");
    await hasKeyboard();
    source.kill();
    await moveTo("n1");
    await sees(/Waiting: .*has no screen/, ".console");
    startScreen("n1");
    await sees("Connected on n1", ".console");
    await hasKeyboard();
    assert.equal(await page.locator("canvas:visible").count(), 1);
  });
});
