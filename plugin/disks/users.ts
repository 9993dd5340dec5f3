import { type DiskReport, type DiskUsers, GUEST_MIRRORS, GUESTS, usersOfDisk } from "../../crds/index.ts";
import { QuorateError } from "../../lib/errors.ts";
import type { KubeApi } from "../../lib/kube/index.ts";
import { listIfServed } from "../shared/cluster-view.ts";

export async function readDiskUsers(client: KubeApi, namespace: string): Promise<DiskUsers> {
  const [{ items: guests }, guestMirrors] = await Promise.all([
    client.list(GUESTS, { namespace }),
    listIfServed(client, GUEST_MIRRORS, namespace),
  ]);
  return { guests, guestMirrors };
}

/** @throws QuorateError NotOurs if one of `users` uses the vmid, or one of its `disks` */
export function requireUnused(vmid: number, disks: readonly DiskReport[], users: DiskUsers): void {
  const [user] = [{ vmid }, ...disks].flatMap((disk) => usersOfDisk(disk, users));
  if (user === undefined) return;
  const remedy =
    user.kind === "Guest"
      ? "remove or delete that guest first"
      : "they may be the guest's only data. End the mirror first, as docs/how-to/second-site.md describes";
  throw new QuorateError(
    "NotOurs",
    `${user.kind} "${user.object.metadata.name}" has vmid ${vmid}, so no disk with it is removed; ${remedy}`,
  );
}
