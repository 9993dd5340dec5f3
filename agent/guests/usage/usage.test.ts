import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { describe, it } from "node:test";
import { QuorateError } from "../../../lib/errors.ts";
import { registry } from "../../../lib/kube/metrics.ts";
import { ManualClock } from "../../../lib/kube/testing/index.ts";
import { FakeHost } from "../../host/testing/fake-host.ts";
import { History } from "./history.ts";
import { NodeHistory } from "./node-history.ts";
import { Pools } from "./pools.ts";

describe("a history", () => {
  const values = (cpu) => [cpu, 1, null, null, 0, 0] as const;

  it("keeps an hour in steps of ten seconds, and a day in means of five minutes", () => {
    const history = new History();
    const end = 2 * 86_400_000;
    for (let at = 10_000; at <= end; at += 10_000) history.add(at - 10_000, at, values(at % 20_000 ? 100 : 300));
    const [hour, day] = [history.read("Hour", end), history.read("Day", end)];
    assert.deepEqual(
      [hour.points.length, hour.points[0], hour.points.at(-2)],
      [361, [3600, ...values(300)], [10, ...values(100)]],
    );
    assert.deepEqual([day.points.length, day.points[0]], [289, [86_400, ...values(200)]]);
    assert.deepEqual(history.read("Hour", end + 3_610_000).points, []);
  });

  it("has no gap after a late sample, and has one after a long pause", () => {
    const history = new History();
    history.add(0, 9_998, values(1));
    history.add(9_998, 31_000, values(2));
    history.add(31_000, 200_000, values(3));
    const points = history.read("Hour", 200_000).points.map(([age, cpu]) => `${age} ${cpu}`);
    assert.deepEqual(points, ["190 1", "180 2", "170 2", "0 3"]);
  });
});

/** Plays the kernel's files. A FakeHost fails on any command. */
function played() {
  const host = new FakeHost();
  const warnings = [];
  let atMs = 0;
  const clock = { elapsedMs: () => atMs };
  const history = new NodeHistory({ namespace: "usage", host, clock, log: { warn: (text) => warnings.push(text) } });
  const write = (path, text) => {
    mkdirSync(dirname(host.path(path)), { recursive: true });
    writeFileSync(host.path(path), text);
  };
  return {
    host,
    history,
    warnings,
    write,
    io: (pid, read, written) =>
      write(`/proc/${pid}/io`, `rchar: 9\nread_bytes: ${read}\nwrite_bytes: ${written}\ncancelled_write_bytes: 7\n`),
    net: (cards) =>
      write(
        "/proc/1/net/dev",
        Object.entries(cards)
          .map(([name, [rx, tx]]) => `  ${name}: ${rx} 1 0 0 0 0 0 0 ${tx} 1 0 0 0 0 0 0\n`)
          .join(""),
      ),
    /** Ten seconds later. Each guest has used this much CPU time in all. */
    sample(cpuMilliseconds = 0, processes = { mainPid: 7, pids: [7] }, spec = {}) {
      atMs += 10_000;
      const guests = new Map(processes ? [["web1", { cpuMilliseconds, memoryBytes: 64, processes }]] : []);
      const guest = { metadata: { name: "web1", uid: "u1" }, spec, status: { vmid: 100 } };
      return history.record({ atMs, host: { cpuMilliseconds: atMs / 2, memoryBytes: 99 }, guests }, [guest]);
    },
    last: (uid?) => history.read("Hour", uid).points.at(-1)?.slice(1),
    [Symbol.dispose]: () => host[Symbol.dispose](),
  };
}

describe("the history of a node", () => {
  it("counts each byte of the host once: on whole disks and physical cards", async () => {
    using node = played();
    node.write("/sys/class/net/eno1/device/vendor", "");
    for (const n of [1, 2]) {
      const row = (name) => ` 8 0 ${name} 1 0 ${n * 20} 0 1 0 ${n * 40} 0 0 0 0\n`;
      node.write(
        "/proc/diskstats",
        ["sda", "sda1", "nvme0c0n1", "nvme0n1", "nvme0n1p1", "dm-0", "zd16", "md0"].map(row).join(""),
      );
      node.net({ lo: [n * 900, n * 900], eno1: [n * 50, n * 70], bond0: [n * 50, n * 70], q200n0: [n * 10, n * 10] });
      await node.sample();
    }
    assert.deepEqual(node.last(), [500, 99, 2048, 4096, 5, 7]);
  });

  it("shows a guest's traffic from its side, also as metrics, and keeps it after the guest has left", async () => {
    using node = played();
    for (const n of [1, 2]) {
      node.io(7, n * 1000, n * 2000);
      node.net({ q100n0: [n * 10, n * 300], q100n1: [n * 10, n * 100], q1000n0: [n * 999, n * 999] });
      await node.sample(n * 2500);
    }
    assert.deepEqual(node.last("u1"), [250, 64, 100, 200, 40, 2]);
    const metrics = async () => (await registry.metrics()).match(/^quorate_guest_.*"usage".*$/gm);
    assert.deepEqual(await metrics(), [
      'quorate_guest_disk_read_bytes_total{namespace="usage",guest="web1"} 1000',
      'quorate_guest_disk_written_bytes_total{namespace="usage",guest="web1"} 2000',
      'quorate_guest_network_received_bytes_total{namespace="usage",guest="web1"} 400',
      'quorate_guest_network_sent_bytes_total{namespace="usage",guest="web1"} 20',
    ]);
    await node.sample(0, null);
    assert.equal(await metrics(), null);
    assert.deepEqual(node.last("u1"), [250, 64, 100, 200, 40, 2]);
    assert.equal(node.last("u2"), undefined);
  });

  it("finds the taps of a libvirt domain among its open files", async () => {
    using node = played();
    node.write("/proc/7/fdinfo/3", "pos:\t0\n");
    node.write("/proc/7/fdinfo/31", "pos:\t0\niff:\tvnet4\n");
    for (const n of [1, 2]) {
      node.net({ vnet3: [n * 999, n * 999], vnet4: [n * 10, n * 300] });
      await node.sample(0, undefined, { machine: { driver: "Libvirt" } });
    }
    assert.deepEqual(node.last("u1"), [0, 64, null, null, 30, 1]);
  });

  it("counts a container's processes once, also when one ends or the guest restarts, and reads none while it is idle", async () => {
    using node = played();
    const group = "/sys/fs/cgroup/c.service";
    const processes = { mainPid: 7, pids: [7], folder: group };
    const written = async (cpu, mainPid = 7) => {
      await node.sample(cpu, { ...processes, mainPid });
      return node.last("u1")?.[3];
    };
    node.write(`${group}/monitor/cgroup.procs`, "7\n");
    node.write(`${group}/payload/memory.service/cgroup.procs`, "8\n9\n");
    node.io(8, 0, 1000);
    node.io(9, 0, 5000);
    await written(100);
    node.write(`${group}/payload/memory.service/cgroup.procs`, "8\n");
    assert.equal(await written(200), 0);
    node.io(8, 0, 6100);
    assert.equal(await written(300), 10);
    node.io(8, 0, 6300);
    assert.equal(await written(301), 0);
    assert.equal(await written(400), 20);
    node.io(8, 0, 90_000);
    await written(500, 70);
    node.io(8, 0, 90_050);
    assert.equal(await written(600, 70), 5);
  });

  it("survives a failure, and starts no read beside one that hangs", async () => {
    using node = played();
    node.net({ eth0: [0, 0] });
    const { isThere } = node.host.folders;
    node.host.folders.isThere = () => Promise.reject(new Error("broken"));
    await node.sample();
    await node.sample();
    assert.deepEqual(node.warnings, ["the graphs lack a sample: broken"]);
    node.host.folders.isThere = isThere;
    await node.sample();
    await node.sample();
    assert.deepEqual(node.last(), [500, 99, null, null, 0, 0]);
    let reads = 0;
    node.host.readFile = () => new Promise(() => reads++);
    void node.sample();
    await node.sample();
    assert.equal(reads, 1);
  });
});

it("pools are measured on request, once for all users, and one that hangs or fails holds up no other", async () => {
  const clock = new ManualClock();
  const space = { used: 1, free: 2, volumes: [], recoveryPoints: 0 };
  const asked = [];
  const storage = (name, answer) => ({ name, space: () => asked.push(name) && answer() });
  const pools = new Pools({
    clock,
    storages: () => [
      storage("tank", async () => space),
      storage("hung", () => new Promise(() => {})),
      storage("nfs", () => Promise.reject(new QuorateError("CommandTimeout", "stat does not end"))),
      storage("lost", async () => space),
    ],
    reports: () => [{ name: "lost", state: "Suspended" }],
  });
  const read = async () => (await Promise.all([pools.read(), pools.read(), clock.advance(2_000)]))[0];
  assert.deepEqual(await read(), [
    { name: "tank", space },
    { name: "hung" },
    { name: "nfs", problem: "stat does not end" },
    { name: "lost", problem: "it is suspended" },
  ]);
  await clock.advance(60_000);
  assert.deepEqual(asked, ["tank", "hung", "nfs"]);
  await read();
  assert.deepEqual(asked, ["tank", "hung", "nfs", "tank"]);
});
