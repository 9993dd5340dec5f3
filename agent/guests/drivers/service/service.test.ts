import assert from "node:assert/strict";
import { mock, test } from "node:test";
import { QuorateError } from "../../../../lib/errors.ts";
import { FakeHost } from "../../../host/testing/fake-host.ts";
import type { StorageDriver } from "../../../storage/drivers/index.ts";
import type { GuestDefinition, GuestStatus } from "../driver.ts";
import { Guests } from "../guests.ts";
import { activateVolumes } from "../volumes.ts";

const web: GuestDefinition = {
  namespace: "lab",
  name: "web",
  vmid: 7,
  cpus: 0,
  memoryBytes: 0,
  volumes: [],
  driver: "Service",
  spec: undefined,
  unit: "web@1.service",
};

function shown(active: string, load = "loaded"): string {
  return `Id=web@1.service\nLoadState=${load}\nActiveState=${active}\nMainPID=42\nResult=exit-code\nExecMainStatus=3\nActiveEnterTimestamp=@1795222800\n`;
}

function on(show: string | Error): { host: FakeHost; guests: Guests } {
  const host = new FakeHost().on(["systemctl"], "").on(["systemctl", "show"], show);
  return { host, guests: new Guests({ host, storage: () => undefined }) };
}

async function stateOf(guests: Guests, guest: GuestDefinition): Promise<GuestStatus> {
  const [state] = await guests.states([guest]);
  assert.ok(state);
  return state;
}

test("a service has the state that systemd reports, or unknown without a reply", async () => {
  const states: [string, string][] = [
    [shown("active"), "Running"],
    [shown("inactive"), "Stopped"],
    [shown("failed"), "Stopped"],
    [shown("activating"), "Starting"],
    [shown("deactivating"), "Stopping"],
    [shown("maintenance"), "Unknown"],
    [shown("inactive", "not-found"), "Stopped"],
    ["", "Unknown"],
    ["Id=other.service\nActiveState=inactive\n", "Unknown"],
  ];
  for (const [show, expected] of states) {
    const { host, guests } = on(show);
    using _ = host;
    assert.equal((await stateOf(guests, web)).state, expected, show);
  }
  const { host, guests } = on(new Error("bus"));
  using _ = host;
  assert.equal((await stateOf(guests, web)).state, "Unknown");
});

test("services are queried together, and one missing from the reply does not affect the others", async () => {
  const other = { ...web, name: "other", unit: "other.service" };
  const wrong = { ...web, name: "wrong", unit: "wrong" };
  const { host, guests } = on(`${shown("active")}\nId=alias.service\nActiveState=active\n`);
  using _ = host;
  const states = await guests.states([web, wrong, other, { ...web, driver: "Other" }]);
  assert.deepEqual(
    states.map(({ state }) => state),
    ["Running", "Unknown", "Unknown", "Unknown"],
  );
  assert.equal(host.commands.length, 1);
  assert.match(host.commands[0] ?? "", / -- web@1\.service other\.service$/);
});

test("a running service reports its process and start time", async () => {
  const { host, guests } = on(shown("active"));
  using _ = host;
  assert.deepEqual(await stateOf(guests, web), {
    state: "Running",
    pid: 42,
    startedAt: new Date(1795222800000).toISOString().replace(".000Z", "Z"),
  });
});

test("a service that is not installed is not started, and the error has the remedy", async () => {
  const { host, guests } = on(shown("inactive", "not-found"));
  using _ = host;
  await assert.rejects(guests.start(web, { disks: [] }), {
    reason: "StartFailed",
    message: /install it on every node/,
  });
  assert.ok(!host.commands.some((line) => line.includes(" start ")));
});

test("permission to start is requested last, and a refusal prevents the start", async () => {
  let asked = 0;
  const beforeLaunch = async () => {
    asked += 1;
    throw new QuorateError("Forbidden", "not now");
  };
  for (const [load, reason, times] of [
    ["not-found", "StartFailed", 0],
    ["loaded", "Forbidden", 1],
  ] as const) {
    const { host, guests } = on(shown("inactive", load));
    using _ = host;
    await assert.rejects(guests.start(web, { disks: [], beforeLaunch }), { reason });
    assert.equal(asked, times);
    assert.ok(!host.commands.some((line) => line.includes(" start ")));
  }
});

test("a unit that an older Guest has is started and stopped for that one alone", async () => {
  const { host } = on(shown("active"));
  using _ = host;
  const guests = new Guests({
    host,
    storage: () => undefined,
    ownerOfUnit: (unit) => (unit === "web@1.service" ? "shop" : undefined),
  });
  await assert.rejects(guests.start(web, { disks: [] }), {
    reason: "UnitTaken",
    message: /that of Guest "shop", .* older than "web"/,
  });
  assert.ok(!host.commands.some((line) => line.includes(" start ")));
  // The unit runs, and it is the older one: the other does not, and stopping that changes nothing.
  assert.equal((await stateOf(guests, web)).state, "Stopped");
  await guests.stop(web, { timeoutSeconds: 60 });
  assert.ok(!host.commands.some((line) => / (stop|kill) /.test(line)));
  const shop = { ...web, name: "shop" };
  assert.equal((await stateOf(guests, shop)).state, "Running");
  await guests.start(shop, { disks: [] });
  assert.ok(host.commands.some((line) => line.includes(" start ")));
});

test("a service starts only if this node owns all its volumes", async () => {
  const { host } = on(shown("inactive"));
  using _ = host;
  host.on(["stat"], "block special file:e6:10\n");
  const activated: string[] = [];
  const driver = {
    activate: async ({ volume }: { volume: string }, uid: string) => {
      if (volume === "gone") throw new QuorateError("DataMissing", "gone");
      activated.push(`${volume} of ${uid}`);
      return { path: volume === "block" ? "/dev/zvol/tank/vm-7-block" : "/tank/disk.raw" };
    },
    grow: async () => false,
  } as unknown as StorageDriver;
  const storage = (name: string) => (name === "tank" ? driver : undefined);
  const guests = new Guests({ host, storage });
  const start = async (guest: GuestDefinition) =>
    guests.start(guest, { disks: await activateVolumes(host, guest, storage) });
  const volume = (name: string, storage = "tank") => ({ vmid: 7, volume: name, storage, sizeBytes: 512 });
  const isStarted = () => host.commands.some((line) => line.includes(" start "));
  for (const [volumes, reason] of [
    [[volume("data"), volume("gone")], "DataMissing"],
    [[volume("data", "other")], "StorageMissing"],
    [[volume("block")], "InvalidDefinition"],
  ] as const) {
    await assert.rejects(start({ ...web, volumes }), { reason });
    assert.equal(isStarted(), false);
  }
  activated.length = 0;
  await start({ ...web, uid: "u1", volumes: [volume("data"), volume("more")] });
  assert.deepEqual(activated, ["data of u1", "more of u1"]);
  assert.equal(isStarted(), true);
});

test("a service whose Guest was deleted keeps running and is still reported, also after an agent restart", async () => {
  const { host, guests } = on(shown("active"));
  using _ = host;
  await guests.start(web, { disks: [] });
  const here = async (agent: Guests, namespace = "lab") => [...(await agent.here([], namespace, "n1")).keys()];
  assert.deepEqual(await here(guests), ["web"]);
  const next = new Guests({ host, storage: () => undefined });
  assert.deepEqual(await here(next), ["web"]);
  assert.deepEqual(await here(next, "other"), []);
  host.on(["systemctl", "show"], shown("inactive"));
  assert.deepEqual(await here(next), []);
});

test("a service that does not exit is killed, and is never reported as stopped while it runs", async () => {
  const { host, guests } = on(shown("active"));
  using _ = host;
  const onKill = mock.fn();
  await assert.rejects(guests.stop(web, { timeoutSeconds: 0.05, onKill }), { reason: "StopFailed" });
  assert.ok(host.commands.includes("systemctl kill --signal=SIGKILL -- web@1.service"));
  assert.equal(onKill.mock.callCount(), 1);
});

test("a service whose stop is cancelled is not killed", async () => {
  const { host, guests } = on(shown("deactivating"));
  using _ = host;
  await assert.rejects(guests.stop(web, { timeoutSeconds: Infinity, signal: AbortSignal.abort() }));
  assert.deepEqual(
    host.commands.filter((line) => / (stop|kill) /.test(line)),
    ["systemctl --no-ask-password stop -- web@1.service"],
  );
});

test("a running service cannot be paused, and is consistent only if one snapshot suffices", async () => {
  for (const active of ["active", "activating", "deactivating", "maintenance"]) {
    const { host, guests } = on(shown(active));
    using _ = host;
    const refused = { reason: "CannotPause", class: "user", message: /"web" is a service.*replicate: false/ };
    await assert.rejects(guests.quiesce(web, "Pause"), refused, active);
    await (await guests.quiesce(web, "Freeze"))();
  }
  const { host, guests } = on(new Error("bus"));
  using _ = host;
  await assert.rejects(guests.quiesce(web, "Pause"), { reason: "UnitUnknown" });
});

test("a stopped service needs no pause", async () => {
  for (const active of ["inactive", "failed"]) {
    const { host, guests } = on(shown(active));
    using _ = host;
    await (await guests.quiesce(web, "Pause"))();
  }
});

test("accepts only service unit names, and only this host's drivers", async () => {
  const { host, guests } = on(shown("active"));
  using _ = host;
  for (const unit of ["", "--force.service", "web", "a b.service", "../x.service", "shutdown.target"]) {
    await assert.rejects(guests.start({ ...web, unit }, { disks: [] }), { reason: "InvalidDefinition" }, unit);
  }
  await assert.rejects(guests.start({ ...web, driver: "Other" }, { disks: [] }), { reason: "InvalidDefinition" });
  const listsOthers = "systemctl list-units --all --plain --full --no-legend -- quorate-guest-*.service";
  assert.deepEqual(new Set(host.commands), new Set([listsOthers]));
});

test("a unit that fails three times while systemd restarts it is in a crash loop, until it is restarted", async () => {
  const { host, guests } = on("");
  using _ = host;
  const faultAt = async (show: string) => {
    host.on(["systemctl", "show"], show);
    return (await stateOf(guests, web)).fault?.reason;
  };
  const waiting = (restarts: number) => `${shown("activating")}SubState=auto-restart\nNRestarts=${restarts}\n`;
  for (const restarts of [0, 1, 2, 3])
    assert.equal(await faultAt(waiting(restarts).replace("exit-code", "success")), undefined);
  for (const restarts of [4, 4, 4, 5]) assert.equal(await faultAt(waiting(restarts)), undefined);
  assert.equal(await faultAt(waiting(6)), "CrashLoop");
  assert.equal(await faultAt(shown("active")), undefined);
  assert.equal(await faultAt(shown("inactive")), "CrashLoop");
  await guests.start(web, { disks: [] });
  assert.equal(await faultAt(shown("inactive")), undefined);
  assert.equal(await faultAt(shown("failed")), "UnitFailed");
  assert.equal(await faultAt(`${shown("active")}UnitFileState=enabled\n`), "UnitEnabled");
});

test("an alias has the state of its unit, and its start fails with the real name", async () => {
  const { host, guests } = on("Id=real.service\nNames=real.service web@1.service\nActiveState=inactive\n");
  using _ = host;
  assert.equal((await stateOf(guests, web)).state, "Stopped");
  await assert.rejects(guests.start(web, { disks: [] }), /set spec.service.unit to real.service/);
});
