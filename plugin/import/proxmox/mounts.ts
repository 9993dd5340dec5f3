/** Converts a Proxmox VE container's root and mount points to volumes and bind-mounted host folders. Pure. */
import { MAX_BYTES, shellWord, uploadCommand } from "../machines.ts";
import { quantityOf, quoted } from "../manifests.ts";
import { idOf, type Owner, reportDataset, reportUnused, storageFor, type Volume } from "./disks.ts";
import { bytesOfSize } from "./formats.ts";
import type { Settings } from "./settings.ts";
import type { Storages } from "./storages.ts";

const MAX_FOLDERS = 16;
const PATH = /^(?=.{0,160}$)(\/\.?\w[\w.@+-]*)+$/;
const OF_THE_KERNEL = /^\/(dev|proc|sys)(\/|$)/;
const OF_THE_SYSTEM =
  /^\/((bin|boot|dev|etc|lib|lib32|lib64|proc|root|run|sbin|sys|usr|var\/(run|lib\/(containerd|corosync|etcd|kubelet|quorate)))(\/|$)|var(\/lib)?$)/;

export interface HostFolder {
  readonly name: string;
  readonly hostPath: string;
  readonly mountPath: string;
  readonly readOnly: true | undefined;
}

/** Converts a container's mount points to volumes and host folders, or returns why it cannot be imported. */
export function mountsOf(owner: Owner, storages: Storages): { volumes: Volume[]; hostFolders: HostFolder[] } | string {
  const { settings } = owner;
  const isOfStorage = (file: string) => /^[a-z][^:/]*:./i.test(file);
  const root = settings.options("rootfs", "volume");
  if (!isOfStorage(root.text("volume") ?? "")) return "its rootfs is on no storage; move it to one, and import again";
  const volumes = [volumeOf("rootfs", root, undefined, owner, storages)];
  const hostFolders: HostFolder[] = [];
  const taken = new Set<string>();
  for (const name of settings.keys(/^mp[0-9]{1,3}$/)) {
    const options = settings.options(name, "volume");
    const file = options.text("volume") ?? "";
    const [hostPath, mountPath] = [plainPath(file), plainPath(options.text("mp") ?? "")];
    if (!PATH.test(mountPath) || OF_THE_KERNEL.test(mountPath) || taken.has(mountPath))
      options.drop(
        `left out: Quorate cannot mount it at ${quoted(mountPath)}; give it another place, and import again`,
      );
    else if (isOfStorage(file)) volumes.push(volumeOf(name, options, mountPath, owner, storages));
    else if (!PATH.test(hostPath) || OF_THE_SYSTEM.test(hostPath) || hostFolders.length >= MAX_FOLDERS)
      options.drop(
        `left out: a container cannot have the host's ${quoted(file)}, or more than ${MAX_FOLDERS} folders; mount it below /srv on every node, and add that to container.hostFolders`,
      );
    else {
      hostFolders.push({ name, hostPath, mountPath, readOnly: options.flag("ro") || undefined });
      options.ignore("shared", "replicate", "backup");
      if (options.flag("acl") === false) options.note("acl", "not taken over; the folder has the ACLs of its host");
      options.say(`the Cluster allows the host's ${hostPath}. It is in no copy or backup; provide it on every node`);
    }
    taken.add(mountPath);
  }
  reportUnused(settings);
  return { volumes, hostFolders };
}

function plainPath(path: string): string {
  return `/${path.split("/").filter(Boolean).join("/")}`;
}

function volumeOf(
  name: string,
  options: Settings,
  mountPath: string | undefined,
  owner: Owner,
  storages: Storages,
): Volume {
  const { vmid, isTemplate } = owner;
  const file = options.text("volume") ?? "";
  const storage = storageFor({ file, options }, owner, storages, ["ZFS", "Btrfs"]);
  const isAdopted = !isTemplate && storages.get(idOf(file))?.spec?.type === "ZFS";
  const image = isAdopted ? undefined : `ct-${vmid}-${name}`;
  if (image === undefined) reportDataset({ file, options }, `vm-${vmid}-${name}`, storage, "dataset");
  else if (mountPath === undefined)
    options.say(
      `${quoted(file)} is imported from an archive. With the container off: vzdump ${vmid} --stdout >${image}.tar, then ${uploadCommand(`${image}.tar`, image)}`,
    );
  // Advise running tar inside the container. On the host, tar would record the wrong file owners, because the
  // container's user namespace shifts uids and gids.
  else
    options.say(
      `${quoted(file)} is imported from an archive. Before you shut the container down, with its services stopped: pct exec ${vmid} -- tar -c --numeric-owner --acls --xattrs -C ${shellWord(mountPath)} . >${image}.tar, then ${uploadCommand(`${image}.tar`, image)}`,
    );
  // Warn that backups will grow: Proxmox VE omits a container's mount points by default, but Quorate includes them.
  if (mountPath !== undefined && options.text("backup") === undefined)
    options.say(
      "Proxmox VE leaves it out of backups, but a backup of Quorate has all volumes; allow for it in the store",
    );
  else if (options.flag("backup") === false)
    options.note("backup", "not taken over; a backup has all volumes of a guest, so allow for this one in the store");
  const bytes = bytesOfSize(options.text("size")) ?? 0;
  const hasSize = bytes > 0 && bytes <= MAX_BYTES;
  if (!hasSize) options.say("it has no limit, and a volume needs one; it gets 1Ti unless you change its size");
  if (options.flag("acl") === false)
    options.note("acl", "not taken over; each volume has ACLs, so check that its files have none that must not count");
  return {
    name,
    storageName: storage.name,
    size: hasSize ? quantityOf(bytes) : "1Ti",
    mountPath,
    image,
    replicate: options.flag("replicate") === false ? false : undefined,
  };
}
