import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Guest } from "../../../crds/index.ts";
import { ManualClock } from "../../../lib/kube/testing/index.ts";
import { FakeHost } from "../../host/testing/fake-host.ts";
import { addSample, hostSample, NodeLoad } from "./node-load.ts";

const MIB = 1024 * 1024;
type Course = ReturnType<typeof addSample>;

/** Ten seconds each: millicores used, MiB held. @returns the load after each */
function loads(steps: readonly (readonly [number, number])[]): Course["load"][] {
  let course: Course | undefined;
  let used = 5_000;
  return steps.map(([millicores, mebibytes], i) => {
    used += millicores * 10;
    course = addSample(course, { cpuMilliseconds: used, memoryBytes: mebibytes * MIB }, i * 10_000);
    return course.load;
  });
}

describe("the load of a guest", () => {
  it("is known from the second sample on", () => {
    const [first, second] = loads([
      [0, 100],
      [1500, 100],
    ]);
    assert.equal(first, undefined);
    assert.deepEqual(second, { cpuMillicores: 1500, memoryBytes: 100 * MIB });
  });

  it("is smoothed: it ignores a ten-second peak, but not one of three minutes", () => {
    const quiet = Array.from({ length: 10 }, () => [100, 100] as const);
    const peak = loads([...quiet, [4000, 100], ...quiet]).map((load) => load?.cpuMillicores ?? 0);
    assert.ok(Math.max(...peak) < 800, `${Math.max(...peak)}`);
    const long = loads([...quiet, ...Array.from({ length: 18 }, () => [4000, 100] as const)]).at(-1);
    assert.ok((long?.cpuMillicores ?? 0) > 3300, `${long?.cpuMillicores}`);
  });

  it("starts over when the process has restarted", () => {
    const before: Course = addSample(undefined, { cpuMilliseconds: 90_000, memoryBytes: MIB }, 0);
    const after = addSample(before, { cpuMilliseconds: 10, memoryBytes: MIB }, 10_000);
    assert.equal(after.load, undefined);
    assert.equal(addSample(after, { cpuMilliseconds: 5_010, memoryBytes: MIB }, 20_000).load?.cpuMillicores, 500);
  });
});

/** A host with guests whose load the test says. */
class Loaded implements Disposable {
  readonly host = new FakeHost();
  readonly clock = new ManualClock();
  readonly used = new Map<string, number>();
  readonly load = new NodeLoad(
    { namespace: "lab", host: this.host, clock: this.clock },
    {
      drivers: {
        loads: async (guests) =>
          new Map(guests.map(({ name }) => [name, { cpuMilliseconds: this.used.get(name) ?? 0, memoryBytes: MIB }])),
      },
    },
  );

  /** Ten seconds in which each guest uses so many millicores. @returns when the load that is shown was measured */
  async observe(millicores: Record<string, number>): Promise<string | undefined> {
    await this.clock.advance(10_000);
    for (const [name, used] of Object.entries(millicores)) this.used.set(name, (this.used.get(name) ?? 0) + used * 10);
    await this.load.measure(Object.keys(millicores).map(guest));
    return this.load.usage?.measurementTime;
  }

  [Symbol.dispose](): void {
    this.host[Symbol.dispose]();
  }
}

function guest(name: string): Guest {
  const spec = { vmid: 100, resources: { cpu: 1, memory: "1Gi" }, service: { unit: `${name}.service` } };
  return { metadata: { name }, spec } as unknown as Guest;
}

describe("the load that is shown of a host", () => {
  it("has all its guests, and no other", async () => {
    using loaded = new Loaded();
    assert.equal(await loaded.observe({ web2: 0, web1: 0 }), undefined);
    await loaded.observe({ web2: 500, web1: 250 });
    assert.deepEqual(loaded.load.usage, {
      measurementTime: "2026-01-01T00:00:20Z",
      guests: [
        { name: "web1", cpuMillicores: 250, memoryBytes: MIB },
        { name: "web2", cpuMillicores: 500, memoryBytes: MIB },
      ],
    });
    for (let i = 0; i < 6; i += 1) await loaded.observe({ web1: 250 });
    assert.deepEqual(
      loaded.load.usage?.guests?.map(({ name }) => name),
      ["web1"],
    );
  });

  it("is rewritten only for a change that matters, and at most once a minute, however many guests change", async () => {
    using loaded = new Loaded();
    const writes = async (of: (observe: number) => Record<string, number>) => {
      const shown = new Set<string | undefined>();
      for (let i = 0; i < 60; i += 1) shown.add(await loaded.observe(of(i)));
      return shown.size;
    };
    await loaded.observe({ web1: 0, web2: 0 });
    assert.equal(await writes((i) => ({ web1: 1000 + (i % 3) * 40, web2: 500 })), 1);
    const busy = await writes((i) => ({ web1: 1000 + i * 200, web2: 90_000 - i * 1000 }));
    assert.ok(busy > 5 && busy <= 11, `${busy} in ten minutes`);
  });
});

it("the load of a host is what is not idle, and what is not available", () => {
  const stat = "cpu  100 20 30 9000 500 5 5 0 0 0\ncpu0 1 1 1 1 1 1 1 0 0 0\n";
  const memory = { totalBytes: 1000 * 1024, availableBytes: 600 * 1024 };
  assert.deepEqual(hostSample(stat, memory), { cpuMilliseconds: 1600, memoryBytes: 400 * 1024 });
  assert.equal(hostSample("", memory), undefined);
  assert.equal(hostSample(stat, undefined), undefined);
});
