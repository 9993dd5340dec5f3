/** Runs a program in a machine that has ZFS in the kernel, QEMU and LXC. */
import { copyFileSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { bundleProgram } from "../../image/index.ts";
import { ensureHostPackages } from "../index.ts";
import { makeSecondDisk } from "./disk-image.ts";
import { Machine, SECOND_DISK, whyNoMachine } from "./machine.ts";

export const onKernelZfs = {
  skip: whyNoMachine() ?? (process.env.QUORATE_LONG !== "1" && "needs ZFS in the kernel: make test-long"),
};

export const PROGRAM = `${SECOND_DISK}/node ${SECOND_DISK}/lib/play.mjs`;

/** Only LXC's profiles are loaded, because an emulated CPU compiles them slowly. */
const PLAY = `ip link set lo up; apparmor_parser --replace /etc/apparmor.d/usr.bin.lxc-start
  for pool; do truncate -s 4G /srv/$pool; zpool create $pool /srv/$pool; done
  export QUORATE_STORAGE=zvol; ${PROGRAM} 2>&1 | tee /dev/ttyS0`;

/** @param name of the console's log, which has the output as it comes. @returns what the program printed */
export async function playOnZfs(name: string, program: string, pools: readonly string[]): Promise<string> {
  await using made = new AsyncDisposableStack();
  const machine = await machineWith(name, program, made);
  return (await machine.run(["bash", "-eo", "pipefail", "-c", PLAY, "bash", ...pools], { timeoutMs: 1_200_000 }))
    .stdout;
}

/** Starts a machine in which `PROGRAM` runs this program. It ends with `made`. */
export async function machineWith(name: string, program: string, made: AsyncDisposableStack): Promise<Machine> {
  const folder = mkdtempSync(join(tmpdir(), "quorate-zvol-"));
  made.defer(() => rmSync(folder, { recursive: true }));
  const [files, secondDisk] = [`${folder}/files`, `${folder}/disk.raw`];
  await ensureHostPackages();
  await bundleProgram(files, { play: program });
  copyFileSync(process.execPath, `${files}/node`);
  await makeSecondDisk(files, secondDisk);
  const machine = await Machine.start({ name, purpose: "Storage", secondDisk });
  made.defer(() => machine.end());
  await machine.mountSecondDisk();
  return machine;
}
