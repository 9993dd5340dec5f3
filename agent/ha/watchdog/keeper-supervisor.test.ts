import assert from "node:assert/strict";
import { existsSync, lstatSync, mkdirSync, symlinkSync } from "node:fs";
import { createServer, type Server, type Socket } from "node:net";
import { dirname } from "node:path";
import { afterEach, beforeEach, describe, it } from "node:test";
import { setImmediate } from "node:timers/promises";
import { pino } from "pino";
import type { Clock } from "../../../lib/clock.ts";
import { timePasses } from "../../../lib/kube/testing/until.ts";
import type { NodeCaches } from "../../caches.ts";
import type { CorosyncObserver } from "../../cluster/corosync/corosync-observer.ts";
import type { CorosyncKey } from "../../cluster/membership/corosync-key.ts";
import { Membership } from "../../cluster/membership/membership.ts";
import type { GuestWatch } from "../../guests/drivers/guest-watch.ts";
import { FakeHost } from "../../host/testing/fake-host.ts";
import { type KeeperTransport, type Request, SOCKET_PATH, UNIT_NAME } from "../../keeper/index.ts";
import { listen as serve } from "../../keeper/server.ts";
import { World } from "../../keeper/testing/world.ts";
import { KeeperSupervisor, type KeeperSupervisorOptions } from "./keeper-supervisor.ts";

const log = pino({ level: "silent" });
const UNIT_PATH = `/etc/systemd/system/${UNIT_NAME}`;
const STATE_PATH = "/var/lib/quorate/keeper-state.json";
const AUTHKEY_PATH = "/etc/corosync/authkey";

describe("the keeper of a node", () => {
  let host: FakeHost;
  let now = 0;
  let armed = false;
  let asked: string[] = [];
  let arming: Promise<void> | undefined;
  /** Why it does not arm. */
  let refusal: { readonly reason: string; readonly message: string } | undefined;
  let server: Server;
  const connections: Socket[] = [];
  let self: Record<string, unknown> = {};
  let allowed: number | undefined = 10;
  /** The timeout announced before each request that arms the watchdog or lengthens its timeout. */
  let announced: (number | undefined)[] = [];
  const clock: Clock = {
    elapsedMs: () => now,
    wallMs: () => now,
    sleep: async (ms) => {
      now += ms;
    },
  };
  const caches = {
    self: () => self,
    cluster: () => ({ metadata: { name: "lab" }, spec: { ha: {} } }),
    corosyncConfig: () => ({
      metadata: { name: "quorate-corosync" },
      data: { "corosync.conf": "x", version: "7", admitted: "[]" },
    }),
  } as unknown as NodeCaches;
  const key = { read: async () => undefined } as unknown as CorosyncKey;
  const corosync = { status: undefined, quorum: { state: "Stopped" } } as unknown as CorosyncObserver;
  const supervisor = (more: Partial<KeeperSupervisorOptions> = {}): KeeperSupervisor => {
    const made = new KeeperSupervisor(
      { host, clock, log, caches },
      {
        release: { folder: host.path("/dev"), version: "1", node: "bin/node", script: "s.mjs" },
        corosync,
        goesDown: () => false,
        announce: async () => {
          announced.push(made.longestTimeoutSeconds);
          return allowed;
        },
        onChange: () => {},
        ...more,
      },
    );
    return made;
  };
  const listen = async () => {
    server = createServer((socket) => {
      connections.push(socket);
      socket.on("data", async (data) => {
        const { op } = JSON.parse(String(data));
        asked.push(op);
        if (op === "arm" && refusal !== undefined)
          return void socket.write(`${JSON.stringify({ ok: false, ...refusal })}\n`);
        if (op === "arm") {
          await arming;
          armed = true;
        }
        if (op === "disarm") armed = false;
        if (op === "clock") return void socket.write(`${JSON.stringify({ ok: true, nowMs: now })}\n`);
        socket.write(
          `${JSON.stringify({ ok: true, armed, expiring: false, device: "/dev/watchdog0", quorate: true })}\n`,
        );
      });
    });
    await new Promise<void>((resolve) => server.listen(host.path(SOCKET_PATH), resolve));
  };
  const close = async () => {
    for (const socket of connections.splice(0)) socket.destroy();
    await new Promise((resolve) => server.close(resolve));
  };
  beforeEach(async () => {
    host = new FakeHost();
    now = 0;
    armed = false;
    refusal = undefined;
    asked = [];
    arming = undefined;
    allowed = 10;
    announced = [];
    refusal = undefined;
    self = { metadata: { name: "n1" }, spec: { watchdog: { device: "/dev/watchdog0" } } };
    mkdirSync(host.path("/dev"), { recursive: true });
    mkdirSync(dirname(host.path(SOCKET_PATH)), { recursive: true });
    await listen();
  });
  afterEach(async () => {
    await close();
    host[Symbol.dispose]();
  });

  it("is armed without checking drivers when the device exists", async () => {
    await host.writeFileAtomic("/dev/watchdog0", "", { mode: 0o600 });
    await supervisor().arm();
    assert.deepEqual(asked, ["arm"]);
    assert.equal(host.commands.length, 0);
  });

  it("keeps the host from being put to sleep from before it is armed until it is closed", async () => {
    await host.writeFileAtomic("/dev/watchdog0", "", { mode: 0o600 });
    const masked = () => existsSync(`${host.path("/run/systemd/system")}/suspend.target`);
    const made = supervisor();
    await made.arm();
    assert.ok(lstatSync(`${host.path("/run/systemd/system")}/suspend.target`).isSymbolicLink());
    await made.disarm();
    await made.keep();
    assert.ok(!masked());
  });

  it("guards no guest after a close that systemd delays, until it has opened the device again", async () => {
    await host.writeFileAtomic("/dev/watchdog0", "", { mode: 0o600 });
    const world = new World();
    await close();
    server = await serve(host.path(SOCKET_PATH), ({ op }) => {
      assert.ok(op !== "quorum" && op !== "cmap");
      return world.keeper.handle({ op });
    });
    server.on("connection", (socket) => connections.push(socket));
    const made = supervisor();
    await world.tick();
    await made.arm();
    const busySystemd = {};
    world.device.hold(busySystemd);
    await assert.rejects(made.disarm(), { reason: "WatchdogNotClosed" });
    assert.equal(made.isGuarding, false);
    await world.tick();
    await assert.rejects(made.arm(), /EBUSY/);
    world.device.release(busySystemd);
    await made.keep();
    assert.deepEqual([world.device.isActive, made.status?.armed, made.isGuarding], [false, true, false]);
    await world.tick();
    await made.arm();
    assert.deepEqual([world.device.isActive, made.isGuarding], [true, true]);
  });

  it("reports who holds the device while it cannot be armed, and arms it once that process releases it", async () => {
    await host.writeFileAtomic("/dev/watchdog0", "", { mode: 0o600 });
    await host.writeFileAtomic("/proc/812/comm", "watchdogd\n", { mode: 0o444 });
    mkdirSync(host.path("/proc/812/fd"));
    symlinkSync("/dev/watchdog0", host.path("/proc/812/fd/4"));
    const made = supervisor();
    refusal = { reason: "WatchdogUnavailable", message: "EBUSY: resource busy or locked" };
    await assert.rejects(made.arm(), {
      reason: "WatchdogUnavailable",
      message: /EBUSY.*held by watchdogd \(process 812\)/,
    });
    refusal = undefined;
    await made.arm();
    assert.equal(made.status?.armed, true);
  });

  it("gets softdog loaded before it is armed on a host without any watchdog", async () => {
    host.on(["modprobe"], async () => {
      assert.deepEqual(asked, []);
      await host.writeFileAtomic("/dev/watchdog0", "", { mode: 0o600 });
      return "";
    });
    await supervisor().arm();
    assert.deepEqual(host.commands, ["modprobe softdog soft_noboot=0"]);
    assert.deepEqual(asked, ["arm"]);
  });

  it("is not armed without a device, shows the remedy, and limits attempts to load the driver", async () => {
    host.on(["modprobe"], { exitCode: 1, stderr: "Module softdog not found" });
    const made = supervisor();
    await assert.rejects(made.arm(), { reason: "WatchdogMissing" });
    assert.match(made.problem ?? "", /no \/dev\/watchdog0.*softdog not found.*spec.watchdog/);
    now += 5_000;
    await assert.rejects(made.arm(), { reason: "WatchdogMissing" });
    assert.equal(host.commands.length, 1);
    await host.writeFileAtomic("/dev/watchdog0", "", { mode: 0o600 });
    now += 60_000;
    await made.arm();
    assert.equal(made.problem, undefined);
    assert.deepEqual(asked, ["arm"]);
  });

  it("is armed with the announced timeout, and only while that is allowed", async () => {
    await host.writeFileAtomic("/dev/watchdog0", "", { mode: 0o600 });
    await host.writeFileAtomic("/etc/quorate/keeper.json", '{"timeoutSeconds": 60}', { mode: 0o644 });
    const made = supervisor();
    await made.keep();
    assert.equal(made.longestTimeoutSeconds, 0, "closed for certain");
    for (const hosts of [10, undefined]) {
      allowed = hosts;
      await assert.rejects(made.arm(), { reason: "WatchdogTooLong", class: "transient" });
    }
    assert.ok(!asked.includes("arm"));
    assert.equal(made.longestTimeoutSeconds, 0);
    allowed = 60;
    await made.arm();
    assert.deepEqual(announced, [60, 60, 60]);
    assert.equal(made.longestTimeoutSeconds, 60);
  });

  it("takes the time-out that was accepted from the status, never that of the spec", async () => {
    const config = { watchdogTimeoutSeconds: 10 };
    const cluster = { spec: { ha: { watchdogTimeoutSeconds: 60 } }, status: { config, timings: {} } };
    const made = supervisor({
      caches: { ...caches, cluster: () => cluster } as unknown as NodeCaches,
      corosync: { status: { running: { tokenMilliseconds: 3650, consensusMilliseconds: 4380 } } } as CorosyncObserver,
    });
    host.on([], "");
    await made.keep();
    assert.equal(await host.readFile("/etc/quorate/keeper.json"), undefined, "no timings hold");
    Object.assign(cluster.status, { timings: { quorumProofAge: { milliseconds: 1000 } } });
    await made.keep().catch(() => undefined);
    assert.equal(JSON.parse(String(await host.readFile("/etc/quorate/keeper.json"))).timeoutSeconds, 10);
    armed = true;
    await made.keep().catch(() => undefined);
    config.watchdogTimeoutSeconds = 30;
    allowed = 10;
    await assert.rejects(made.keep(), { reason: "WatchdogTooLong" });
    assert.equal(announced.at(-1), 30, "said before it is done");
    assert.equal(JSON.parse(String(await host.readFile("/etc/quorate/keeper.json"))).timeoutSeconds, 10);
  });

  it("is queried each time, and the installation is checked when the desired state changes, or after a while", async () => {
    const config = { watchdogTimeoutSeconds: 10 };
    const cluster = { spec: { ha: {} }, status: { config, timings: { quorumProofAge: { milliseconds: 1000 } } } };
    const made = supervisor({
      caches: { ...caches, cluster: () => cluster } as unknown as NodeCaches,
      corosync: { status: { running: { tokenMilliseconds: 3650, consensusMilliseconds: 4380 } } } as CorosyncObserver,
    });
    host.on([], "").on(["systemctl", "--no-ask-password", "show"], "ActiveState=active\nLoadState=loaded\n");
    // It is brought there, and does not say which release it is.
    await assert.rejects(made.keep(), { reason: "KeeperNotStarted" });
    await made.keep();
    const [commands, questions] = [host.commands.length, asked.length];
    for (let i = 0; i < 3; i++) await made.keep();
    assert.equal(host.commands.length, commands);
    assert.deepEqual(asked.slice(questions), ["status", "status", "status"]);
    now += 10_000;
    await made.keep();
    assert.ok(host.commands.length > commands, "after a while");
    config.watchdogTimeoutSeconds = 20;
    allowed = 20;
    await assert.rejects(made.keep(), { reason: "KeeperNotStarted" }, "tried at once");
  });

  it("is notified of a renewal again after an installation, which may have replaced it", async () => {
    const status = { config: { watchdogTimeoutSeconds: 10 }, timings: { quorumProofAge: { milliseconds: 1000 } } };
    const made = supervisor({
      caches: { ...caches, cluster: () => ({ spec: { ha: {} }, status }) } as unknown as NodeCaches,
      corosync: { status: { running: { tokenMilliseconds: 3650, consensusMilliseconds: 4380 } } } as CorosyncObserver,
    });
    host.on([], "").on(["systemctl", "--no-ask-password", "show"], "ActiveState=active\nLoadState=loaded\n");
    await assert.rejects(made.keep(), { reason: "KeeperNotStarted" });
    const renew = () => made.renewing(async () => true).then(() => asked.filter((op) => op === "renewed").length);
    assert.deepEqual([await renew(), await renew()], [1, 1]);
    await made.keep();
    assert.equal(await renew(), 2);
  });

  it("reports why its device cannot be armed until it can, but not a wait for corosync", async () => {
    await host.writeFileAtomic("/dev/watchdog0", "", { mode: 0o600 });
    const made = supervisor();
    refusal = { reason: "NoQuorumProof", message: "in use" };
    await assert.rejects(made.arm(), { reason: "NoQuorumProof" });
    assert.equal(made.armingProblem, undefined);
    for (const reason of ["WatchdogUnavailable", "WatchdogTimeoutTooShort"]) {
      refusal = { reason, message: "in use" };
      await assert.rejects(made.arm(), { reason });
      assert.match(made.armingProblem ?? "", /in use/);
    }
    refusal = undefined;
    await made.arm();
    assert.equal(made.armingProblem, undefined);
  });

  const leaving = async (here: string[]) => {
    self = { metadata: { name: "n1", deletionTimestamp: "2026-11-21T00:00:00Z" }, spec: { watchdog: {} } };
    host.on(["systemctl"], "").on(["systemctl", "--no-ask-password", "show"], "ActiveState=active\nLoadState=loaded\n");
    await host.writeFileAtomic(UNIT_PATH, "unit", { mode: 0o644 });
    await host.writeFileAtomic(AUTHKEY_PATH, "key", { mode: 0o600 });
    mkdirSync(host.path("/var/lib/corosync"), { recursive: true });
    const keeper = supervisor();
    await keeper.keep();
    let observed: string[] = [];
    const observe = async () => {
      observed = here;
    };
    const guests = { observe, here: () => observed } as unknown as GuestWatch;
    return {
      keeper,
      made: new Membership({ node: "n1", host, clock, log, caches }, { corosync, keeper, guests, key }),
    };
  };

  it("is removed from a host that left the cluster, once its watchdog is closed", async () => {
    armed = true;
    const { made, keeper } = await leaving([]);
    await made.follow();
    assert.ok(asked.indexOf("disarm") > 0);
    assert.equal(await host.readFile(UNIT_PATH), undefined);
    assert.equal(await host.readFile(AUTHKEY_PATH), undefined);
    assert.equal(keeper.program, undefined);
    // The LRM may still think that it guards something; corosync is stopping, and an armed host would reset.
    await assert.rejects(keeper.arm(), { reason: "NodeLeaves" });
    assert.ok(!asked.includes("arm"));
    const commands = host.commands.length;
    await made.follow();
    assert.equal(host.commands.length, commands);
  });

  const stays = async (made: Membership, reason: string) => {
    await assert.rejects(made.follow(), { reason });
    assert.ok(await host.readFile(UNIT_PATH), "the keeper is gone");
    assert.ok(await host.readFile(AUTHKEY_PATH), "corosync was wiped");
    assert.ok(!host.commands.some((command) => command.includes("stop")), "something was stopped");
  };

  for (const [what, isArmed] of Object.entries({ armed: true, "not armed": false })) {
    it(`stays where guests still run, ${what}, and so does corosync; the guests are listed first`, async () => {
      armed = isArmed;
      const { made } = await leaving(["web1"]);
      await stays(made, "GuestsStillRun");
      assert.equal(armed, isArmed);
    });
  }

  it("that does not answer may be armed: corosync stays until it says that the watchdog is closed", async () => {
    armed = true;
    const { made, keeper } = await leaving([]);
    await close();
    await keeper.keep();
    assert.equal(keeper.status, undefined);
    await stays(made, "KeeperUnreachable");
    await listen();
    await made.follow();
    assert.equal(armed, false);
    assert.equal(await host.readFile(AUTHKEY_PATH), undefined);
  });

  it("that did not answer is not asked to arm until it has reported its status again", async () => {
    await host.writeFileAtomic("/dev/watchdog0", "", { mode: 0o600 });
    const keeper = supervisor();
    await close();
    await keeper.keep();
    await listen();
    await assert.rejects(keeper.arm(), { reason: "KeeperUnreachable" });
    assert.deepEqual(asked, []);
    await keeper.keep();
    await keeper.arm();
    assert.equal(armed, true);
  });

  it("is asked to close the watchdog regardless of its last status", async () => {
    const { made } = await leaving([]);
    armed = true;
    await made.follow();
    assert.equal(armed, false);
  });

  it("that was stopped while armed keeps corosync there; one that was never installed does not", async () => {
    const { made } = await leaving([]);
    await close();
    const show = (state: string) => host.on(["systemctl", "--no-ask-password", "show"], state);
    const state = { armed: true, expiring: false, since: "", bootId: host.currentBootId };
    await host.writeFileAtomic(STATE_PATH, JSON.stringify(state), { mode: 0o600 });
    show("ActiveState=inactive\nLoadState=loaded\n");
    await stays(made, "WatchdogLeftArmed");
    // Without its file a unit that runs is "not-found" too.
    await host.removeFile(STATE_PATH);
    show("ActiveState=active\nLoadState=not-found\n");
    await stays(made, "KeeperUnreachable");
    await host.removeFile(UNIT_PATH);
    await host.removeFile(SOCKET_PATH);
    await made.follow();
    assert.equal(await host.readFile(AUTHKEY_PATH), undefined);
  });

  it("is not armed any more by an order that still searches for the device when the node begins to leave", async () => {
    const { made, keeper } = await leaving([]);
    const ordered = keeper.arm();
    host.on(["modprobe"], async () => {
      await host.writeFileAtomic("/dev/watchdog0", "", { mode: 0o600 });
      return "";
    });
    const [result] = await Promise.allSettled([ordered, made.follow()]);
    assert.equal(armed, false);
    assert.equal(result.status, "rejected");
    assert.equal(await host.readFile(AUTHKEY_PATH), undefined);
  });

  it("that is arming when the node begins to leave has ended that before it is asked to close", async () => {
    const { made, keeper } = await leaving([]);
    await host.writeFileAtomic("/dev/watchdog0", "", { mode: 0o600 });
    let go = () => {};
    arming = new Promise((resolve) => {
      go = resolve;
    });
    const ordered = keeper.arm();
    while (!asked.includes("arm")) await setImmediate();
    const left = made.follow();
    await timePasses(50, "it must not be wiped meanwhile");
    assert.ok(await host.readFile(AUTHKEY_PATH), "corosync was wiped");
    go();
    await Promise.all([ordered, left]);
    assert.equal(armed, false);
  });

  it("is kept while it is armed, whatever the agent assumed", async () => {
    const { keeper } = await leaving([]);
    armed = true;
    await assert.rejects(keeper.remove(), { reason: "KeeperArmed" });
    assert.ok(await host.readFile(UNIT_PATH));
  });
});

it("notifies the keeper of a quorum override's end, and clears it only when corosync runs a later configuration", async () => {
  using files = new FakeHost();
  let limit: Request["override"];
  const keeper: KeeperTransport = async ({ op, override }) => {
    if (op === "override") limit = override;
    const told = limit === undefined ? {} : { overrideExpirationTime: limit.expirationTime };
    return { ok: true, nowMs: 500, armed: false, expiring: false, device: "", quorate: true, held: false, ...told };
  };
  const expirationTime = "1970-01-01T00:01:00Z";
  const spec: Record<string, object | undefined> = { ha: {}, quorumOverride: { expirationTime } };
  const status = { observedGeneration: 2, config: { expectedVotes: 5, overrideRisk: { version: 7 } } };
  const running = { configVersion: 7 };
  const supervisor = new KeeperSupervisor(
    {
      host: Object.assign(files, { keeper }),
      clock: { elapsedMs: () => 0, wallMs: () => 20_000 },
      caches: { cluster: () => ({ metadata: { generation: 2 }, spec, status }) },
      log,
    } as never,
    { corosync: { status: { running } }, goesDown: () => false, onChange: () => {} } as never,
  );
  await supervisor.keep();
  await supervisor.keep();
  assert.deepEqual(limit, { expirationTime, endsAtMs: 40_500, neededVotes: 3 });
  status.config.expectedVotes = 2;
  await supervisor.keep();
  assert.deepEqual(limit, { expirationTime, endsAtMs: 40_500, neededVotes: 2 }, "three lost nodes were detached");
  spec.quorumOverride = undefined;
  await supervisor.keep();
  assert.notEqual(limit, undefined);
  running.configVersion = 8;
  await supervisor.keep();
  assert.equal(limit, undefined);
});
