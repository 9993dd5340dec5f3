/** Runs a program on a host that has ZFS in the kernel, QEMU and LXC. */
import { copyFileSync } from "node:fs";
import { join } from "node:path";
import { bundleProgram, copyNode } from "../../../hack/image/index.ts";
import { whyNoLab } from "../index.ts";
import { ZfsHost } from "./zfs-host.ts";

export const onKernelZfs = {
  skip: whyNoLab() ?? (process.env.QUORATE_LONG !== "1" && "needs ZFS in the kernel: make test-long"),
};

export const PROGRAM = "/srv/shared/node /srv/shared/lib/play.mjs";

const PLAY = `cp /srv/shared/busybox /usr/bin
  for pool; do truncate -s 4G /srv/$pool; zpool create $pool /srv/$pool; done
  QUORATE_STORAGE=zvol ${PROGRAM} 2>&1`;

/** Runs a program on a temporary host with these ZFS pools. @returns its output */
export async function playOnZfs(program: string, pools: readonly string[]): Promise<string> {
  await using host = await ZfsHost.start();
  await addProgram(host, program);
  return await host.shell(PLAY, ...pools);
}

/** Afterwards, `PROGRAM` runs this program on the host. */
export async function addProgram({ lab }: ZfsHost, program: string): Promise<void> {
  await bundleProgram(lab.shared, { play: program });
  await copyNode(lab.shared);
  copyFileSync("/usr/bin/busybox", join(lab.shared, "busybox"));
}
