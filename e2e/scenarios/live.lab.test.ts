import assert from "node:assert/strict";
import { afterEach, describe, it, type TestContext } from "node:test";
import { type DiskInventory, findCondition, type GuestSnapshot } from "../../crds/index.ts";
import { sized } from "../../lib/testing/long.ts";
import { whyNoLab } from "../lab/index.ts";
import { Pings, RecordClient } from "./live-clients.ts";
import { beginMove, installLiveCluster, PATIENCE_MS, startLiveGuest, untilMoveEnds } from "./live-guest.ts";
import { sceneOf } from "./scene.ts";
import { explainFailures, typeInto, until } from "./web1.ts";

const MOVES = Number(process.env.QUORATE_ROUNDS ?? sized(5, 20));

const summary = (ms: number[]) => `median ${ms.toSorted((a, b) => a - b)[ms.length >> 1]} ms of ${ms.join(" ")}`;

describe("live migration", { skip: whyNoLab() ?? false }, () => {
  const scene = sceneOf("live", installLiveCluster);
  explainFailures(() => scene().installed, "guests,haresources,migrations,replicationjobs,diskinventories");

  // A guest that a failed case has left would slow the others down.
  afterEach(async () => {
    const { installed } = scene();
    for (const name of (await installed.kubectl(["get", "guests", "-o", "jsonpath={.items[*].metadata.name}"])).split(
      " ",
    ))
      await installed.patch("haresource", name, { state: "Stopped" });
  });

  async function succeeds(migration: string) {
    const ended = await untilMoveEnds(scene().installed, migration);
    assert.equal(ended.status?.state, "Succeeded", findCondition(ended, "Succeeded")?.message);
    assert.equal(ended.status.mode, "Live");
    return ended.status;
  }

  async function assertAllRecords(client: RecordClient, boot: string) {
    await client.writesOn();
    const { acknowledged } = client;
    const found = await client.check();
    assert.equal(found.boot, boot, "it has not booted again");
    for (const last of found.last) assert.ok(last >= acknowledged, `the records end at ${last} of ${acknowledged}`);
  }

  /** Each job has turned, and has run since the move. @returns what those runs sent */
  async function untilJobsRan(name: string, node: string, movedAt = "") {
    const { installed } = scene();
    // The target's agent reports the run after the Migration has ended.
    const run = await until("the new run", async () =>
      [(await installed.guest(name)).status?.run].find((each) => (each?.startTime ?? "") >= movedAt),
    );
    const ofGuest = async () => (await installed.jobs()).filter(({ spec }) => spec.guestName === name);
    const hasRun = ({ status }) =>
      status.sourceNodeName === node && status.state === "Idle" && status.lastSyncTime >= (run?.startTime ?? "");
    await until(`the jobs to send from ${node}`, async () => (await ofGuest()).every(hasRun), PATIENCE_MS);
    const runs = (await ofGuest()).map(({ status }) => status?.lastRun);
    assert.deepEqual(
      runs.map((run) => run?.full),
      [false, false],
      "the next runs are differences",
    );
    return runs.map((run) => run?.bytes);
  }

  async function untilDisksAreKnown(name: string, node: string) {
    const { installed, lab } = scene();
    const { vmid, run } = (await installed.guest(name)).status ?? {};
    const roles = async (of: string) => {
      const { disks = [] } = (await installed.get<DiskInventory>("diskinventory", of)).status ?? {};
      return disks.filter((disk) => disk.vmid === vmid).map((disk) => `${disk.role} ${disk.run}`);
    };
    for (const host of lab.hosts) {
      const role = `${host.name === node ? "Own" : "Copy"} ${run?.number}`;
      await until(`${role} on ${host.name}`, async () => (await roles(host.name)).join() === `${role},${role}`);
    }
  }

  function openConsole(name: string) {
    const child = scene().installed.startPlugin(["console", name, "--wait"], { timeout: 10 * PATIENCE_MS });
    let shown = "";
    for (const output of [child.stdout, child.stderr]) output.on("data", (data) => (shown += String(data)));
    child.catch(() => {});
    return {
      async answersOn(node: string) {
        const isThere = async () => [...shown.matchAll(/connected to \S+ on (\w+)/g)].at(-1)?.[1] === node;
        await until(`the console on ${node}`, isThere);
        shown = `connected to ${name} on ${node} `;
        child.stdin.write("echo $((6 * 7))th\n");
        await until("the console's answer", async () => shown.includes("42th"));
      },
      [Symbol.dispose]: () => void child.kill(),
    };
  }

  async function moveAround(t: TestContext, name: string, storageName: string) {
    const { installed, lab } = scene();
    const address = await startLiveGuest(installed, { name, storageName, copies: ["n2", "n3"] });
    await installed.plugin("snapshot", "create", name, name);
    const { client, found } = await RecordClient.connect(lab, address);
    using _client = client;
    using pings = new Pings(lab, address);
    using serial = openConsole(name);
    const [reported, seen]: number[][] = [[], []];
    for (let move = 1; move <= MOVES; move++) {
      const targetNodeName = `n${(move % 3) + 1}`;
      const type = move % 2 === 0 ? "Insecure" : "Secure";
      await pings.longestGap();
      const status = await succeeds(await beginMove(installed, { guestName: name, targetNodeName, type }));
      // The other moves meet the runs that the last one has caused.
      const sent = move <= 3 || move === MOVES ? await untilJobsRan(name, targetNodeName, status.startTime) : [];
      seen.push(await pings.longestGap());
      reported.push(status.downtimeMilliseconds ?? Number.NaN);
      const seconds = (Date.parse(status.completionTime ?? "") - Date.parse(status.startTime ?? "")) / 1000;
      console.log(
        `${name} ${move}: ${seconds} s, down ${reported.at(-1)} ms, pings ${seen.at(-1)} ms, then ${sent} bytes`,
      );
      await assertAllRecords(client, found.boot);
      if (move > 1 && move < MOVES) continue;
      await serial.answersOn(targetNodeName);
      await untilDisksAreKnown(name, targetNodeName);
    }
    t.diagnostic(`${client.acknowledged} records; downtime: ${summary(reported)}; without a ping: ${summary(seen)}`);
    const isWhole = async () => {
      const snapshot = await installed.get<GuestSnapshot>("guestsnapshot", name);
      return ["Ready", "Replicated"].every((type) => findCondition(snapshot, type)?.status === "True");
    };
    await until("the user's snapshot on all nodes", isWhole);
    await until(
      "no recovery point",
      async () => (await installed.kubectl(["get", "recoverypoints", "-o", "name"])) === "",
    );
  }

  it("keeps a connection and every record, on btrfs", (t) => moveAround(t, "on-btrfs", "trees"));

  it("can be cancelled, and takes volumes without copies along", async () => {
    const { installed, lab } = scene();
    const name = "uncopied";
    const volumes = [
      { name: "scratch", storageName: "trees", size: "4Mi", ifMissing: "CreateEmpty", replicate: false },
    ];
    const guest = { name, storageName: "trees", records: { replicate: false }, volumes };
    const { client, found } = await RecordClient.connect(lab, await startLiveGuest(installed, guest));
    using _client = client;
    const inGuest = (line: string) => typeInto(scene(), name, line);
    await inGuest("echo kept | dd of=/dev/vdc conv=fsync 2>/dev/null");

    const slow = await beginMove(installed, { guestName: name, targetNodeName: "n2", bandwidth: "2M" });
    const inMemory = ["wait", `migration/${slow}`, "--for=jsonpath={.status.phase}=Memory", "--timeout=150s"];
    await installed.kubectl(inMemory, { timeoutMs: PATIENCE_MS });
    await installed.kubectl(["delete", "migration", slow], { timeoutMs: PATIENCE_MS });
    await until("the end of the move", async () => (await installed.resource(name)).status?.state === "Started");
    assert.equal((await installed.guest(name)).status?.lastNodeName, "n1");
    await assertAllRecords(client, found.boot);

    await succeeds(await beginMove(installed, { guestName: name, targetNodeName: "n2" }));
    await assertAllRecords(client, found.boot);
    assert.equal(await inGuest("dd if=/dev/vdc iflag=direct count=1 2>/dev/null | head -n 1"), "kept");
  });

  it("slows a guest down that changes its memory faster than the link carries it", async (t) => {
    const { installed, lab } = scene();
    const name = "busy";
    const { client, found } = await RecordClient.connect(
      lab,
      await startLiveGuest(installed, { name, storageName: "trees" }),
    );
    using _client = client;
    const rewrite = "while :; do for i in 1 2 3 4; do dd if=/bin/busybox of=/tmp/$i bs=64k conv=notrunc; done; done";
    await typeInto(scene(), name, `(${rewrite}) 2>/dev/null & true`);
    const ask = 'echo "$1" | socat - "UNIX:/run/quorate/guests/lab.$2/qmp.sock"';
    const commands = '{"execute":"qmp_capabilities"}{"execute":"query-migrate"}';
    const isThrottled = async () =>
      /cpu-throttle/.test(await lab.host("n1").output("sh", ["-c", ask, "sh", commands, name]));
    const migration = await beginMove(installed, { guestName: name, targetNodeName: "n3", bandwidth: "10M" });
    await until("QEMU to take processor time from it", isThrottled, PATIENCE_MS);
    t.diagnostic(JSON.stringify(await succeeds(migration)));
    await assertAllRecords(client, found.boot);
  });

  it("keeps a connection and every record, on ZFS", (t) => moveAround(t, "on-zfs", "tank"));
});
