/**
 * Counts false watchdog resets with the shortest allowed timeouts, on a healthy machine under full CPU, disk and
 * network load. After each reset, the machine resumes from a snapshot taken before the load.
 *
 * usage: node e2e/lab/machines/fast-profile.ts [--minutes 60]      (of the machine's own time)
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { arm, joinCluster, startKeeper } from "./guarded-host.ts";
import { Machine } from "./machine.ts";
import { makeProgramDisk } from "./program-disk.ts";

const TOKEN_MS = 1000;
const WATCHDOG = { module: "i6300esb", device: "/dev/watchdog0", timeoutSeconds: 5 };

const LOAD = `
load() { systemd-run --unit="load-$1" sh -c "$2"; }
load processor 'while :; do :; done'
load disk 'while :; do dd if=/dev/zero of=/var/tmp/load bs=1M count=256 conv=fsync; done'
load receiver 'ip netns exec others socat -u TCP-LISTEN:9000,fork,reuseaddr OPEN:/dev/null'
load sender 'while :; do socat -u OPEN:/dev/zero TCP:10.9.0.2:9000; sleep 1; done'
`;

const { values } = parseArgs({ options: { minutes: { type: "string", default: "60" } } });
const folder = mkdtempSync(join(tmpdir(), "quorate-fast-profile-"));
const secondDisk = join(folder, "program.raw");
await makeProgramDisk(secondDisk);
const machine = await Machine.start({ name: "fast-profile", secondDisk, progress: (line) => console.log(line) });
try {
  await joinCluster(machine, TOKEN_MS);
  await startKeeper(machine, WATCHDOG, TOKEN_MS);
  await arm(machine);
  await machine.save("armed");
  let resets = 0;
  for (let leftMs = Number(values.minutes) * 60_000; leftMs > 0;) {
    await machine.restore("armed");
    const resetMs = await machine.resetAfter({ cause: LOAD }, leftMs);
    if (resetMs === undefined) break;
    resets += 1;
    leftMs -= resetMs;
    console.log(`reset ${Math.round(resetMs / 1000)} s after the load began`);
  }
  console.log(
    `${resets} false resets in ${values.minutes} minutes: token ${TOKEN_MS} ms, watchdog ${WATCHDOG.timeoutSeconds} s`,
  );
} finally {
  await machine.end();
  rmSync(folder, { recursive: true });
}
