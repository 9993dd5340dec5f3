/** Runs on a host with ZFS: a guest on a zvol joins, is killed, and restarts from its clone. A pool stands for a node. */
import assert from "node:assert/strict";
import { systemClock } from "../../../../../lib/clock.ts";
import { activateVolumes } from "../../../../guests/drivers/index.ts";
import { bootSector, testMachine } from "../../../../guests/drivers/testing/machines.ts";
import { HostUnits } from "../../../../guests/drivers/units.ts";
import { localHost } from "../../../../host/index.ts";
import { openStorage } from "../../../../storage/drivers/testing/open-storage.ts";
import { HostSyncTarget, type Session } from "../index.ts";
import { joinOptions, newSession, run, type SyncNode, syncNode } from "./index.ts";

const CONSOLE = "/run/quorate/guests/lab.web1/console.log";
const CODE = [
  "31c08ed88ed0bc007cfb",
  // For n = 1, 2, ...: prints "*" while sector n holds n.
  "ff06887c b280 b80042 be807c cd13 a1887c 3b060080 7508 baf803 b02a ee ebe1",
  // From there: writes n to sector n, prints "#", and waits for the timer. It hangs after an error.
  "a1887c a30080 b280 b80043 be807c cd13 72fe baf803 b023 ee f4f4f4f4 ff06887c ebde",
];
const RECORDS = bootSector(`${CODE.join("").replaceAll(" ", "").padEnd(256, "0")}1000010000800000`);

// A slow target must not count as stalled.
const { elapsedMs } = systemClock;
Object.assign(systemClock, { elapsedMs: () => elapsedMs() / 10 });

const host = localHost();
const ref = { storage: "tank", vmid: 100, volume: "root", guest: "u", sizeBytes: 2 ** 23 };
const guest = { ...testMachine({ volumes: [ref] }), uid: ref.guest, spec: { image: "records.raw" } };
const nodeOf = (name: string) => {
  const pool = openStorage(host, { name: "tank", type: "ZFS", dataset: name, volumeFormat: "Block" });
  return syncNode(name, host, pool, () => guest);
};
const [n1, n2] = [await nodeOf("n1"), await nodeOf("n2")];
// The export must not share the machine's folder.
n2.target = new HostSyncTarget({ host, namespace: "target", storages: { of: n2.storage }, drivers: n2.drivers });

const printed = async (sign: string) => String(await host.readFile(CONSOLE)).split(sign).length - 1;

async function writes(after: string): Promise<void> {
  const goal = (await printed("#")) + 10;
  for (let seconds = 0; (await printed("#")) < goal; seconds++) {
    assert.ok(seconds < 300, `the guest does not write after ${after}`);
    await systemClock.sleep(1_000);
  }
  process.stdout.write(`writes after ${after}\n`);
}

async function start({ name, drivers, storage }: SyncNode): Promise<void> {
  await host.removeFile(CONSOLE);
  await drivers.start(guest, { disks: await activateVolumes(host, guest, storage) });
  assert.deepEqual(drivers.confinement, {});
  await writes(`a start on ${name}`);
}

async function joinAndRun(session: Session): Promise<void> {
  await n1.source.join(session, joinOptions(n1, n2, session));
  await writes("a join");
  assert.deepEqual(await run(n1, n2), ["incremental"]);
  await writes("a run");
}

const [first, second] = [newSession(), newSession()];
await host.writeFileAtomic("/var/lib/quorate/images/records.raw", RECORDS, { mode: 0o644 });
await n1.drivers.provision(guest, new Set([ref.volume]));
await start(n1);
assert.equal(await n1.source.whyUnsupported(guest.name), undefined);
await joinAndRun(first);
await n1.source.leave(first);
await n2.target.discard(first);
await writes("a leave");
await joinAndRun(second);

await new HostUnits(host).kill(guest.unit, "SIGKILL");
await n1.drivers.stop(guest, { timeoutSeconds: 0 });
await n1.source.leave(second);
const acknowledged = await printed("#");
await n2.target.applyClones(second, () => ({ run: 1, sequence: 1, dataTime: "2026-01-01T00:00:00Z" }));
await n2.target.discard(second);
await start(n2);
process.stdout.write(`${acknowledged} acknowledged, ${await printed("*")} found\n`);
process.exit();
