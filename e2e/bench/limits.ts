/** What a guest gets through a disk and a card that are limited to 10 MB/s. */
import { machineHost, tinyMachine } from "../../agent/guests/drivers/testing/machine-host.ts";
import { ensureGuestImages } from "../lab/index.ts";
import { machine, number, printTable } from "./table.ts";

const LIMITS = { bandwidth: "10M" };
const MEBIBYTES = 100;
const DD = `bs=1M count=${MEBIBYTES}`;
const PROBES = {
  "disk, write": `dd if=/dev/zero of=/dev/vdb ${DD} oflag=direct`,
  "disk, read": `dd if=/dev/vdb of=/dev/null ${DD} iflag=direct`,
  "card, receive": "wget -q -O /dev/null http://192.0.2.1/big",
};

export async function limits(): Promise<void> {
  await using node = await machineHost(await ensureGuestImages(() => {}));
  const tiny = tinyMachine({ networks: [{ name: "lan", bridge: "br0", limits: LIMITS }] });
  const data = { storage: "pool", vmid: tiny.vmid, volume: "data", sizeBytes: MEBIBYTES * 2 ** 20, limits: LIMITS };
  const guest = { ...tiny, volumes: [...tiny.volumes, data], hasLimits: true as const };
  await node.sh(`ip address add 192.0.2.1/24 dev br0; mkdir /run/www; truncate -s ${MEBIBYTES}M /run/www/big`);
  const server = node.host.spawn("busybox", ["httpd", "-f", "-h", "/run/www"], { stdio: "ignore" });
  try {
    await node.guests.start(guest, { disks: await node.disks(guest) });
    await node.untilBooted();
    await node.guests.reconcile(guest);
    await node.inGuest(`ip address add 192.0.2.2/24 dev eth0; truncate -s ${MEBIBYTES}M /data/big`);
    const rate = (seconds: number) => number((MEBIBYTES * 2 ** 20) / 1e6 / seconds);
    const rows: string[][] = [];
    const seconds = (printed: string) => Number(/took (\S+)/.exec(printed)?.[1]);
    const timed = (line: string) => `time -f 'took %e' ${line}`;
    for (const [what, line] of Object.entries(PROBES))
      rows.push([what, rate(seconds(await node.inGuest(timed(line))))]);
    const download = timed("busybox wget -q -O /dev/null http://192.0.2.2/big");
    rows.push(["card, send", rate(seconds(await node.sh(`no_proxy='*' http_proxy= busybox ${download} 2>&1`)))]);
    printTable(`Limits of 10 MB/s, ${MEBIBYTES} MiB each; ${machine()}`, ["", "MB/s"], rows);
  } finally {
    server.kill();
  }
}
