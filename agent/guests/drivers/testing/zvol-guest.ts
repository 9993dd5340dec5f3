/**
 * Runs on a host with ZFS: a guest boots from a zvol, is replicated while it runs, and restarts from the copy. Two
 * pools stand for two nodes.
 */
import assert from "node:assert/strict";
import { systemClock } from "../../../../lib/clock.ts";
import { activateVolumes, type GuestDefinition, machineProcess } from "../index.ts";
import { host, replicateTo, startNode } from "./pool-node.ts";

const CONSOLE = "/run/quorate/guests/lab.web1/console.log";
const volumes = [{ storage: "tank", vmid: 100, volume: "root", guest: "u", sizeBytes: 2 ** 20 }];
const guest: GuestDefinition = {
  ...machineProcess({ namespace: "lab", name: "web1" }),
  uid: "u",
  vmid: 100,
  cpus: 1,
  memoryBytes: 2 ** 26,
  volumes,
  spec: { image: "counter.raw" },
};

/** A boot sector that counts its boots in byte 256, on the disk. It prints `#` and the count. */
function counter(): Buffer {
  const count = "31c08ed88ec0fe06007d"; // xor ax,ax; mov ds,ax; mov es,ax; inc byte [0x7d00]
  const write = "b80103bb007cb9010030f6cd13"; // mov ax,0x301; mov bx,0x7c00; mov cx,1; xor dh,dh; int 0x13
  const print = "baf803b023eea0007deef4ebfd"; // mov dx,0x3f8; mov al,'#'; out dx,al; mov al,[0x7d00]; out dx,al; end: hlt; jmp end
  const sector = Buffer.alloc(512, "0");
  sector.write(count + write + print, "hex");
  sector.writeUInt16LE(0xaa55, 510);
  return sector;
}

async function printedCount(): Promise<string> {
  for (;;) {
    const [count] = /#\d/.exec(String(await host.readFile(CONSOLE))) ?? [];
    if (count !== undefined) return count;
    await systemClock.sleep(1_000);
  }
}

let [here, there] = [await startNode("n1", guest), await startNode("n2", guest)];
await host.writeFileAtomic("/var/lib/quorate/images/counter.raw", counter(), { mode: 0o644 });
await here.guests.provision(guest, new Set(["root"]));
for (let boot = 0; boot < 3; boot++) {
  const { name, storage, guests } = here;
  await host.removeFile(CONSOLE);
  await guests.start(guest, { disks: await activateVolumes(host, guest, storage) });
  const count = await printedCount();
  assert.deepEqual(guests.confinement, {});
  process.stdout.write(`boot ${count} on ${name}, ${await replicateTo(here, there, guest)}\n`);
  await guests.stop(guest, { timeoutSeconds: 0 });
  [here, there] = [there, here];
}
process.exit();
