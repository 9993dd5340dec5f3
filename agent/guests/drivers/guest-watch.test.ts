import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { pino } from "pino";
import type { Guest, GuestStatus as ShownStatus } from "../../../crds/index.ts";
import { type Clock, systemClock } from "../../../lib/clock.ts";
import type { KubeClient } from "../../../lib/kube/index.ts";
import { ManualClock } from "../../../lib/kube/testing/index.ts";
import { FakeHost } from "../../host/testing/fake-host.ts";
import type { CandidateGuests, GuestProcess, GuestState, GuestStatus } from "./driver.ts";
import { GuestRecords, writeGuestRecord } from "./guest-records.ts";
import { GuestWatch } from "./guest-watch.ts";
import { Guests } from "./guests.ts";
import { ServiceDriver } from "./service/index.ts";
import { IDLE_COLLABORATORS } from "./testing/idle-collaborators.ts";

const guest = (name: string, nodeName = "n1"): Guest => ({
  apiVersion: "quorate.dev/v1alpha1",
  kind: "Guest",
  metadata: { name, namespace: "lab" },
  spec: {
    onBoot: false,
    startDelaySeconds: 0,
    resources: { cpu: 1, memory: "16Mi" },
    service: { unit: `${name}.service` },
  },
  status: { nodeName },
});

/** Services of a host that answers when told to. */
class SlowServices extends ServiceDriver {
  readonly asked: string[][] = [];
  readonly #answers: (() => void)[] = [];
  state: GuestState = "Running";
  startedAt = "2026-11-21T00:00:00Z";
  isAway = false;

  override async findCandidates(guests: readonly Guest[], namespace: string, node: string): Promise<CandidateGuests> {
    if (this.isAway) throw new Error("the bus is away");
    return super.findCandidates(guests, namespace, node);
  }

  override async states(guests: readonly GuestProcess[]): Promise<GuestStatus[]> {
    this.asked.push(guests.map(({ name }) => name));
    const { state, startedAt } = this;
    await new Promise<void>((resolve) => void this.#answers.push(resolve));
    return guests.map(() => (state === "Running" ? { state, startedAt } : { state }));
  }

  async answer(): Promise<void> {
    while (this.#answers.length === 0) await new Promise((resolve) => setImmediate(resolve));
    this.#answers.shift()?.();
  }
}

/** One instance for each test. Its `guests` are the cluster's Guests. */
class SlowHost {
  readonly host = new FakeHost();
  guests: readonly Guest[] = [];
  readonly services = new SlowServices({
    host: this.host,
    ownerOfUnit: (unit) => this.guests.find(({ spec }) => spec.service?.unit === unit)?.metadata.name,
  });
  readonly drivers = new Guests({ host: this.host, storage: () => undefined, drivers: [this.services] });

  get asked(): string[][] {
    return this.services.asked;
  }

  set state(state: GuestState) {
    this.services.state = state;
  }

  set startedAt(startedAt: string) {
    this.services.startedAt = startedAt;
  }

  answer(): Promise<void> {
    return this.services.answer();
  }
}

function watch(
  host: SlowHost,
  guests: readonly Guest[],
  client = {} as KubeClient,
  renewedAt: () => number | undefined = () => undefined,
  clock: Clock = systemClock,
): GuestWatch {
  host.guests = guests;
  return new GuestWatch(
    { node: "n1", namespace: "lab", client, clock, log: pino({ level: "silent" }) },
    {
      ...IDLE_COLLABORATORS,
      drivers: host.drivers,
      guestRecords: new GuestRecords(host.host, "lab"),
      guests: () => guests,
      renewedAt,
      onChange: () => undefined,
    },
  );
}

describe("observing the guests of a host", () => {
  it("uses one query for all guests of the node", async () => {
    const host = new SlowHost();
    const watcher = watch(host, [guest("a"), guest("b"), guest("elsewhere", "n2")]);
    const done = watcher.observe();
    await host.answer();
    await done;
    assert.deepEqual(host.asked, [["a", "b"]]);
    assert.deepEqual(watcher.here(), ["a", "b"]);
  });

  it("sees a service that ran here and is bound elsewhere by now", async () => {
    const host = new SlowHost();
    await host.host.writeFileAtomic("/run/quorate/services/moved.service", "", { mode: 0o600 });
    const watcher = watch(host, [guest("moved", "n2"), guest("elsewhere", "n2")]);
    const done = watcher.observe();
    await host.answer();
    await done;
    assert.deepEqual(host.asked, [["moved"]]);
    assert.deepEqual(watcher.here(), ["moved"]);
    assert.equal(watcher.running("moved"), true);
  });

  it("serves concurrent callers with one more query, never with the older result", async () => {
    const host = new SlowHost();
    const watcher = watch(host, [guest("a")]);
    const first = watcher.observe();
    while (host.asked.length === 0) await new Promise((resolve) => setImmediate(resolve));
    host.state = "Stopped";
    const seen: (boolean | "unknown")[] = [];
    const later = Array.from({ length: 20 }, async () => {
      await watcher.observe();
      seen.push(watcher.running("a"));
    });
    await host.answer();
    await first;
    assert.equal(watcher.running("a"), true);
    assert.deepEqual(seen, []);
    await host.answer();
    await Promise.all(later);
    assert.deepEqual(new Set(seen), new Set([false]));
    assert.equal(host.asked.length, 2);
  });

  it("continues after a failed query", async () => {
    const host = new SlowHost();
    host.services.isAway = true;
    const watcher = watch(host, [guest("a")]);
    const [first, second] = [watcher.observe(), watcher.observe()];
    await assert.rejects(first, /the bus is away/);
    await assert.rejects(second, /the bus is away/);
    host.services.isAway = false;
    const third = watcher.observe();
    await host.answer();
    await third;
    assert.equal(watcher.running("a"), true);
  });
});

/** A client that keeps each status written, and answers as the API server does. */
function recording(object: Guest, written: ShownStatus[]): KubeClient {
  return {
    applyStatus: async (_: unknown, { status }: { status: ShownStatus }) => {
      written.push(status);
      return { ...object, status: { ...object.status, ...status } };
    },
  } as unknown as KubeClient;
}

describe("the status of a guest", () => {
  it("shows the start time of its current or last run, on any node", async () => {
    const host = new SlowHost();
    const object = guest("a");
    const written: ShownStatus[] = [];
    const client = recording(object, written);
    const watcher = watch(host, [object], client);
    for (const state of ["Running", "Stopped"] as const) {
      host.state = state;
      object.status = {
        nodeName: "n1",
        ...written.at(-1),
        ...(state === "Stopped" ? { lastNodeName: "n9", startTime: "2026-11-22T00:00:00Z" } : {}),
      };
      const done = watcher.observe();
      await host.answer();
      await done;
      await watcher.report();
    }
    assert.deepEqual(
      written.map(({ lastNodeName: node, startTime: startedAt }) => ({ node, startedAt })),
      [
        { node: "n1", startedAt: "2026-11-21T00:00:00Z" },
        { node: "n9", startedAt: "2026-11-22T00:00:00Z" },
      ],
    );
  });

  it("is written again after the controllers withdrew it, as soon as they observe this agent, and only then", async () => {
    const host = new SlowHost();
    const object = guest("a");
    const written: ShownStatus[] = [];
    const client = recording(object, written);
    let renewedAt: number | undefined;
    const clock = new ManualClock();
    const watcher = watch(host, [object], client, () => renewedAt, clock);
    const done = watcher.observe();
    await host.answer();
    await done;
    await watcher.report();
    const lost = {
      type: "Ready",
      status: "Unknown",
      reason: "NotConfirmed",
      message: "",
      lastTransitionTime: "",
    } as const;
    object.metadata.resourceVersion = "9";
    object.status = { ...object.status, ...written[0], state: "Unknown", conditions: [lost] };
    await clock.advance(1_000);
    await watcher.report();
    assert.equal(written.length, 1);
    renewedAt = clock.elapsedMs();
    await watcher.report();
    assert.deepEqual([written.length, written[1]?.state, written[1]?.conditions?.[0]?.status], [2, "Running", "True"]);
  });

  it("is written once for each guest, however slow the API server is", async () => {
    const clock = new ManualClock();
    const guests = Array.from({ length: 12 }, (_, n) => guest(`g${n}`));
    const written: string[] = [];
    const client = {
      applyStatus: async (_: unknown, { metadata: { name }, status }: Guest) => {
        written.push(`${name} ${status?.state}`);
        await clock.advance(1_000);
        const object = guests.find(({ metadata }) => metadata.name === name);
        if (object !== undefined) object.status = { ...object.status, ...status };
        return object;
      },
    } as unknown as KubeClient;
    const host = new SlowHost();
    const watcher = watch(host, guests, client, undefined, clock);
    for (let round = 0; round < 5; round += 1) {
      const done = watcher.observe();
      await host.answer();
      await done;
      await watcher.report();
    }
    assert.deepEqual(
      written,
      guests.map(({ metadata }) => `${metadata.name} Running`),
    );
  });

  it("reports a guest as not running, with the reason, if an older guest owns its unit", async () => {
    const host = new SlowHost();
    host.state = "Stopped";
    const older = { ...guest("older", "n2"), spec: { ...guest("older", "n2").spec, service: { unit: "a.service" } } };
    const written: ShownStatus[] = [];
    const client = {
      applyStatus: async (_: unknown, { status }: { status: ShownStatus }) => void written.push(status),
    } as unknown as KubeClient;
    const watcher = watch(host, [older, guest("a")], client);
    const done = watcher.observe();
    await host.answer();
    await done;
    await watcher.report();
    const [ready] = written[0]?.conditions ?? [];
    assert.equal(written.length, 1);
    assert.equal(`${ready?.type}=${ready?.status} ${ready?.reason}`, "Ready=False UnitTaken");
    assert.match(ready?.message ?? "", /that of Guest "older"/);
  });
});

describe("the volumes in the status of a running guest", () => {
  const spec = {
    ...guest("a").spec,
    volumes: ["root", "data"].map((name) => ({ name, storageName: "tank", size: "1Gi", replicate: true })),
  };
  const metadata = { name: "a", namespace: "lab", uid: "u1" };
  const root = { name: "root", storageName: "tank", size: "1Gi" };

  async function reported(host: SlowHost, status: ShownStatus): Promise<ShownStatus["volumes"]> {
    const object = { ...guest("a"), metadata, spec, status: { nodeName: "n1", vmid: 100, ...status } };
    const written: ShownStatus[] = [];
    const watcher = watch(host, [object], recording(object, written));
    const done = watcher.observe();
    await host.answer();
    await done;
    await watcher.report();
    return written[0]?.volumes;
  }

  it("are those with which it was started: one that was added since has no disk", async () => {
    assert.deepEqual(await reported(new SlowHost(), { volumes: [root] }), [root]);
  });

  it("come back from the host when the status was lost, or is that of a backup", async () => {
    const host = new SlowHost();
    await writeGuestRecord(host.host, "lab", { guest: "a", vmid: 100, uids: ["u0"], volumes: [root] });
    assert.deepEqual(await reported(host, { adoptedFrom: ["u0"] }), [root]);
    const old = { name: "old", lastNodeName: "n2" };
    const ofBackup = { volumes: [old, { ...root, lastNodeName: "n2" }], adoptedFrom: ["u0"] };
    assert.deepEqual(await reported(host, ofBackup), [root, old], "it runs here with root");
  });

  it("are all that it may have when they are unknown, and never include another guest's", async () => {
    const host = new SlowHost();
    await writeGuestRecord(host.host, "lab", { guest: "a", vmid: 99, uids: ["u1"], volumes: [root] });
    assert.deepEqual(await reported(host, {}), [{ name: "root" }, { name: "data" }]);
  });
});

describe("the list of guests for the Lease", () => {
  it("has the last observed guests, however stale, and those that may have started since", async () => {
    const host = new SlowHost();
    const watcher = watch(host, [guest("a"), guest("b")]);
    const first = watcher.observe();
    await host.answer();
    await first;
    assert.deepEqual(watcher.listed().get("a"), "2026-11-21T00:00:00Z");
    host.state = "Stopped";
    host.services.isAway = true;
    watcher.expect("c");
    await assert.rejects(watcher.observe());
    assert.deepEqual([...watcher.listed().keys()], ["a", "b", "c"]);
    host.services.isAway = false;
    const second = watcher.observe();
    await host.answer();
    await second;
    assert.deepEqual([...watcher.listed().keys()], ["c"], "its start is not over");
    watcher.settled("c");
    const third = watcher.observe();
    await host.answer();
    await third;
    assert.deepEqual([...watcher.listed().keys()], []);
  });
});

describe("the intent of a start", () => {
  const object = (): Guest => ({
    ...guest("a"),
    metadata: { name: "a", namespace: "lab", uid: "g1", resourceVersion: "7" },
    spec: { ...guest("a").spec, volumes: [{ name: "root", storageName: "tank", size: "1Gi", replicate: true }] },
    status: { nodeName: "n1", lastNodeName: "n9", startTime: "2026-11-01T00:00:00Z" },
  });

  it("is written for this exact Guest, and is not reverted by stale caches", async () => {
    const host = new SlowHost();
    host.state = "Stopped";
    const cached = object();
    const written: { metadata: { resourceVersion?: string }; status: ShownStatus }[] = [];
    const client = {
      applyStatus: async (_: unknown, applied: (typeof written)[number]) => {
        written.push(applied);
        const metadata = { ...cached.metadata, resourceVersion: `${7 + written.length}` };
        return { ...cached, metadata, status: { ...cached.status, ...applied.status } };
      },
    } as unknown as KubeClient;
    const watcher = watch(host, [cached], client);
    const done = watcher.observe();
    await host.answer();
    await done;
    await watcher.recordStart(object());
    const [intent] = written;
    assert.equal(intent?.metadata.resourceVersion, "7");
    assert.equal(intent?.status.lastNodeName, "n1");
    assert.notEqual(intent?.status.startTime, "2026-11-01T00:00:00Z");
    assert.deepEqual(intent?.status.volumes, [{ name: "root", storageName: "tank", size: "1Gi" }]);
    await watcher.report();
    assert.equal(written.at(-1)?.status.lastNodeName, "n1");
    assert.equal(written.at(-1)?.status.startTime, intent?.status.startTime);
    assert.equal(watcher.latest(cached).status?.lastNodeName, "n1", "who moves it goes by it too");
  });

  it("remembers the disk of a volume that was taken out of the spec since", async () => {
    const { spec, ...rest } = object();
    const volumes = [{ name: "old", storageName: "tank", size: "1Mi" }];
    const written: { status: ShownStatus }[] = [];
    const client = {
      applyStatus: async (_: unknown, applied: (typeof written)[number]) => {
        written.push(applied);
        return object();
      },
    } as unknown as KubeClient;
    await watch(new SlowHost(), [], client).recordStart({ ...rest, spec, status: { ...rest.status, volumes } });
    const [old] = volumes;
    // The guest ran with it on n9, and runs without it now.
    assert.deepEqual(written[0]?.status.volumes, [
      { name: "root", storageName: "tank", size: "1Gi" },
      { ...old, lastNodeName: "n9" },
    ]);
  });

  it("that can't be written refuses the start", async () => {
    const host = new SlowHost();
    const client = {
      applyStatus: async () => {
        throw new Error("no");
      },
    } as unknown as KubeClient;
    await assert.rejects(watch(host, [], client).recordStart(object()), { reason: "IntentNotWritten" });
  });
});

it("reports a hung machine as stopped only when its kill has cleaned up", async () => {
  const clock = new ManualClock();
  const cleanup = Promise.withResolvers<void>();
  let status: GuestStatus = { state: "Unknown", unresponsive: "Hangs" };
  const stop = () => {
    status = { state: "Stopped" };
    return cleanup.promise;
  };
  const watcher = new GuestWatch(
    { node: "n1", namespace: "lab", clock, log: pino({ level: "silent" }) },
    {
      ...IDLE_COLLABORATORS,
      drivers: { here: async () => new Map([["web1", status]]), stop },
      guests: () => [{ metadata: { name: "web1" }, spec: { machine: { driver: "QEMU" } }, status: { nodeName: "n1" } }],
      onChange: () => {},
    },
  );
  for (let second = 0; second <= 190; second += 5) await clock.advance(5_000).then(() => watcher.observe());
  assert.equal(status.state, "Stopped");
  assert.notEqual(watcher.running("web1"), false);
  cleanup.resolve();
  await clock.advance(1_000).then(() => watcher.observe());
  assert.equal(watcher.running("web1"), false);
  assert.match(watcher.lastRun("web1").failure, /^Hung: /);
});
