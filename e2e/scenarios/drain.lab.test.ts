import assert from "node:assert/strict";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { findCondition } from "../../crds/index.ts";
import { systemClock } from "../../lib/clock.ts";
import { timePasses } from "../../lib/kube/testing/until.ts";
import { ensureDebianGuest, type Lab, labUp, run, showOwnLoads, waitFor, whyNoLab } from "../lab/index.ts";
import { Installed } from "../lab/installed/index.ts";
import { STORAGES } from "./lab-volume.ts";

const BOOT_MS = 600_000;
const MOVE_MS = 300_000;
const HOSTS = ["n1", "n2", "n3"];
const SLOWLY = { intervalMs: 2_000 };

describe("hosts are drained, rebooted and balanced without downtime", { skip: whyNoLab() ?? false }, () => {
  let lab: Lab;
  let installed: Installed;
  let url: string;
  let endOwnLoads = () => {};

  before(async () => {
    lab = await labUp({ hosts: 3, name: "drain" });
    installed = await Installed.install(lab);
    endOwnLoads = await showOwnLoads(lab);
    await installed.applyCluster({ storages: STORAGES });
    await installed.untilQuorate(120_000);
  });
  after(() => {
    endOwnLoads();
    return lab?.down();
  });

  async function plugin(...args: string[]): Promise<string> {
    const { stdout } = await installed.startPlugin(args, { timeout: 2 * BOOT_MS });
    console.log(stdout);
    return stdout;
  }

  /** Waits until the guest runs on the host, and HA has nothing more to do for it. */
  async function untilOn(guest: string, host: string): Promise<void> {
    const isThere = async () => {
      const resource = await installed.resource(guest);
      return resource.status?.nodeName === host && findCondition(resource, "Ready")?.status === "True";
    };
    await waitFor(isThere, MOVE_MS, `${guest} on ${host}`, SLOWLY);
  }

  /**
   * One request after the other, each on a new connection. None may fail. The server does not survive a restart of the
   * guest.
   */
  async function underRequests(what: string, work: () => Promise<void>): Promise<void> {
    const seen = { answers: 0, slowestMs: 0, failures: [] as string[], continues: true };
    const client = (async () => {
      while (seen.continues) {
        const began = systemClock.elapsedMs();
        try {
          const { stdout } = await lab.run("busybox", ["wget", "-q", "-Y", "off", "-O", "-", url], {
            timeoutMs: 30_000,
          });
          assert.equal(stdout.trim(), "served");
          seen.answers += 1;
        } catch (error) {
          seen.failures.push(String(error));
        }
        seen.slowestMs = Math.max(seen.slowestMs, Math.round(systemClock.elapsedMs() - began));
        await timePasses(200, "the client leaves the emulated processor some time");
      }
    })();
    try {
      await work();
    } finally {
      seen.continues = false;
      await client;
      console.log(`${what}: ${seen.answers} answers, ${seen.failures.length} failures, slowest ${seen.slowestMs} ms`);
    }
    assert.deepEqual(seen.failures.slice(0, 3), []);
    assert.ok(seen.answers > 0);
  }

  it("three busy machines of one host are spread by two live moves, and stay", async (t) => {
    const guests = ["busy1", "busy2", "busy3"];
    t.after(async () => {
      await installed.patch("cluster", "lab", { ha: { scheduler: { mode: "Basic", autoRebalance: null } } });
      for (const name of guests) await installed.patch("haresource", name, { state: "Stopped", stopTimeoutSeconds: 1 });
      endOwnLoads();
    });
    const spec = {
      initialNodeName: "n1",
      resources: { memory: "96Mi" },
      machine: { image: "tiny", kernel: "tiny-vmlinux", initrd: "tiny-initrd" },
      volumes: [{ name: "root", storageName: "trees", size: "64Mi" }],
    };
    for (const name of guests)
      await installed.apply({ kind: "Guest", metadata: { name }, spec }, { kind: "HAResource", metadata: { name } });
    const inGuest = async (name: string, line: string) =>
      installed.inGuest(lab.host(await installed.untilRunning(name, MOVE_MS)), name, line, MOVE_MS);
    const boots = () => Promise.all(guests.map((name) => inGuest(name, "cat /proc/sys/kernel/random/boot_id")));
    const before = await boots();
    for (const name of guests)
      await inGuest(name, "(while :; do timeout 1 yes >/dev/null; sleep 2; done) >/dev/null 2>&1 & true");
    await installed.patch("cluster", "lab", { ha: { scheduler: { mode: "Dynamic", autoRebalance: {} } } });

    const places: string[] = [];
    const poll = async () => {
      const hosts = (
        await installed.kubectl(["get", "guests", ...guests, "-o", "jsonpath={..status.nodeName}"])
      ).trim();
      if (hosts !== places.at(-1)) console.log(`${new Date().toISOString()} ${hosts}`);
      if (hosts !== places.at(-1)) places.push(hosts);
      return new Set(hosts.split(" ")).size === 3;
    };
    try {
      await waitFor(poll, BOOT_MS, "one guest on each host", SLOWLY);
      for (let polls = 0; polls < 30; polls += 1) {
        await timePasses(4_000, "the scheduler has twice the time in which it would choose another move");
        await poll();
      }
    } finally {
      for (const name of HOSTS) console.log(name, JSON.stringify((await installed.node(name)).status?.usage));
    }
    assert.equal(places.length, 3, places.join(", "));
    assert.deepEqual(await boots(), before);
  });

  it("a Debian serves HTTP", async () => {
    await installed.offerImage("debian-13", (await ensureDebianGuest(console.log)).disk);
    const key = join(lab.shared, "key");
    await run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key]);
    const flags = "--image debian-13 --memory 512Mi --disk 2Gi --storage trees --bridge br0 --node n1 --ha --copies 2";
    const created = await plugin(
      "create",
      "guest",
      "web1",
      ...flags.split(" "),
      "--user",
      "ops",
      "--ssh-key",
      `${key}.pub`,
    );
    const [, address] = /web1 runs on \S+ at (\S+)$/.exec(created) ?? assert.fail(created);
    const trust = ["-o", "StrictHostKeyChecking=accept-new", "-o", `UserKnownHostsFile=${key}.hosts`];
    const login = ["-F", "none", "-i", key, "-o", "BatchMode=yes", "-o", "ConnectTimeout=30", ...trust];
    const input = "echo served >/run/page; systemd-run python3 -m http.server --directory /run 80";
    const serve = () => lab.run("ssh", [...login, `ops@${address}`, "sudo sh -e"], { input, timeoutMs: BOOT_MS });
    await waitFor(serve, BOOT_MS, "a login", { intervalMs: 5_000 });
    url = `http://${address}/page`;
    await installed.untilAnswer(url, BOOT_MS);
  });

  for (const name of HOSTS)
    it(`kubectl drain ${name} ends when the guest has left, and uncordon brings it back; no request fails`, () =>
      underRequests(`drain ${name}`, async () => {
        if ((await installed.guest()).status?.nodeName !== name)
          assert.match(await plugin("migrate", "web1", name, "--live", "--watch"), /\(downtime /);
        const began = systemClock.elapsedMs();
        try {
          await lab.kubectl(["drain", name, "--ignore-daemonsets", "--delete-emptydir-data"], { timeoutMs: MOVE_MS });
          console.log(`drain ${name} took ${Math.round((systemClock.elapsedMs() - began) / 1000)} s`);
          const machines = await lab.host(name).output("pgrep", ["-a", "qemu-system"], { exitCodes: [0, 1] });
          assert.deepEqual([machines, (await installed.node(name)).status?.state], ["", "Maintenance"]);
        } finally {
          console.log(findCondition(await installed.node(name), "Drained")?.message);
          await lab.kubectl(["uncordon", name]);
        }
        await untilOn("web1", name);
      }));

  it("kubectl quorate reboot --all reboots each host once; no request fails, and no watchdog fires", () =>
    underRequests("reboot", async () => {
      const boots = () => Promise.all(HOSTS.map(async (name) => (await installed.node(name)).status?.agent?.bootId));
      const before = await boots();
      await plugin("reboot", "--all", "--timeout", "4m");
      assert.equal(new Set([...before, ...(await boots())]).size, 6);
      for (const host of lab.hosts) {
        const { metadata, status } = await installed.node(host.name);
        assert.deepEqual([status?.state, metadata.annotations?.["quorate.dev/reboot"]], ["Online", undefined]);
        assert.deepEqual(
          host.watchdogEvents().filter(({ event }) => event === "expired"),
          [],
        );
      }
    }));
});
