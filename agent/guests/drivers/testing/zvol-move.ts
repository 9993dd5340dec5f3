/**
 * Runs on a host with ZFS: the disk of a guest that keeps writing moves between a file in one pool and a zvol in
 * another.
 */
import assert from "node:assert/strict";
import { systemClock } from "../../../../lib/clock.ts";
import { HostCopier } from "../../../operations/volume-moves/index.ts";
import { openStorage } from "../../../storage/drivers/testing/open-storage.ts";
import { activateVolumes, type GuestDefinition, Guests, machineProcess } from "../index.ts";
import { host } from "./pool-node.ts";

const sizeBytes = 2 ** 20;
const root = { vmid: 100, volume: "root", guest: "u" };
const guest: GuestDefinition = {
  ...machineProcess({ namespace: "lab", name: "web1" }),
  uid: "u",
  vmid: 100,
  cpus: 1,
  memoryBytes: 2 ** 26,
  volumes: [{ ...root, storage: "files", sizeBytes }],
  spec: { image: "counter.raw" },
};

/** A boot sector that increments bytes 256 to 259 on the disk, until a write fails. */
function counter(): Buffer {
  const start = "31c08ed88ec0"; // xor ax,ax; mov ds,ax; mov es,ax
  const write = "66ff06007db80103bb007cb9010030f6cd13"; // again: inc dword [0x7d00]; mov ax,0x301; mov bx,0x7c00; mov cx,1; xor dh,dh; int 0x13
  const end = "73ecf4ebfd"; // jnc again; end: hlt; jmp end
  const sector = Buffer.alloc(512);
  sector.write(start + write + end, "hex");
  sector.writeUInt16LE(0xaa55, 510);
  return sector;
}

async function countOn(path: string): Promise<number> {
  const read = 'dd if="$0" bs=4096 count=1 iflag=direct status=none | od -An -tu4 -j256 -N4';
  return Number((await host.run("sh", ["-c", read, path], { timeoutMs: 60_000 })).stdout);
}

async function untilAbove(path: string, count: number): Promise<void> {
  for (let seconds = 0; (await countOn(path)) <= count; seconds++) {
    assert.ok(seconds < 300, `the guest does not write to ${path}`);
    await systemClock.sleep(1_000);
  }
}

const files = openStorage(host, { name: "files", type: "ZFS", dataset: "files" });
const zvols = openStorage(host, { name: "zvols", type: "ZFS", dataset: "zvols", volumeFormat: "Block" });
const storage = (name: string) => (name === "files" ? files : zvols);
const guests = new Guests({ host, storage, accelerator: "TCG", translationBufferMiB: 16 });
const copier = new HostCopier({ host, clock: systemClock, storages: { of: storage } });
const switcher = guests.switcher(guest) ?? assert.fail("no switcher");
const signal = AbortSignal.timeout(900_000);

await host.writeFileAtomic("/var/lib/quorate/images/counter.raw", counter(), { mode: 0o644 });
await guests.provision(guest, new Set(["root"]));
for (const names of [
  ["files", "zvols", "files", "zvols"],
  ["zvols", "files", "zvols"],
]) {
  const started = { ...guest, volumes: [{ ...root, storage: names[0] ?? "", sizeBytes }] };
  const disks = await activateVolumes(host, started, storage);
  let path = disks[0]?.path ?? "";
  const before = await countOn(path);
  await guests.start(started, { disks });
  assert.deepEqual(guests.confinement, {});
  await untilAbove(path, before);
  for (const [i, target] of names.slice(1).entries()) {
    const [id, from, to] = [`m${i}`, { ...root, storage: names[i] ?? "" }, { ...root, storage: target }];
    const disk = await copier.create({ from, to, sizeBytes }, [], { signal });
    {
      using mirrors = await switcher.open(guest, id);
      await mirrors.start([disk]);
      await mirrors.switchOver(signal);
    }
    assert.ok(await switcher.settle(guest, id));
    await copier.flush(disk);
    const last = await countOn(path);
    assert.equal(await countOn(disk.path), last);
    await switcher.resume(guest, { root: target });
    await untilAbove(disk.path, last);
    assert.equal(await countOn(path), last);
    await storage(from.storage).recoveryPoints?.retire(from, systemClock.wallMs());
    assert.equal((await storage(from.storage).inspect([from]))[0]?.exists, false);
    process.stdout.write(`moved from ${from.storage} to ${target}\n`);
    path = disk.path;
  }
  await guests.stop(guest, { timeoutSeconds: 0 });
}
process.exit();
