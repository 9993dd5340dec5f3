/** Converts the drives of a Proxmox VE virtual machine to a Guest's volumes and CD drives. Pure. */
import { bytesOf } from "../../../crds/index.ts";
import { exportCommands, imageOfIso, MAX_BYTES, MAX_CD_DRIVES, shellWord, uploadCommand } from "../machines.ts";
import { quantityOf, quoted } from "../manifests.ts";
import { labelOf, uniqueNames } from "../names.ts";
import { bytesOfSize } from "./formats.ts";
import { diskLimitsOf } from "./limits.ts";
import type { Settings } from "./settings.ts";
import { isOn, type StorageSpec, type Storages, storageSpecs } from "./storages.ts";

const MAX_UPLOAD_BYTES = 256 * 2 ** 30;

export interface Owner {
  readonly vmid: number;
  readonly node: string;
  readonly settings: Settings;
  readonly isTemplate: boolean;
  /** The vmids of the other virtual machines that have the same disk attached, given as `storage:name`. */
  readonly sharers: (file: string) => readonly number[];
}

export interface Volume {
  readonly name: string;
  readonly storageName: string;
  readonly size: string;
  readonly bus?: string | undefined;
  readonly bootOrder?: number | undefined;
  readonly mountPath?: string | undefined;
  readonly limits?: object | undefined;
  readonly replicate: false | undefined;
  /** The GuestImage from which the volume is created; undefined if the existing Proxmox VE disk is used in place. */
  readonly image: string | undefined;
}

export interface Drives {
  readonly volumes: readonly Volume[];
  readonly cdDrives: readonly object[];
  readonly hasCloudInit: boolean;
}

interface Drive {
  readonly key: string;
  /** What backs the Proxmox VE drive: `storage:name`, a host path, `none` or `cdrom`. */
  readonly file: string;
  readonly options: Settings;
  readonly isCd: boolean;
}

export function drivesOf(owner: Owner, storages: Storages): Drives {
  const { settings, vmid } = owner;
  const all = settings.keys(/^((ide|sata|scsi|virtio)[0-9]{1,2}|cdrom)$/).map((key): Drive => {
    const options = settings.options(key, "file");
    const file = options.text("file") ?? options.text("volume") ?? "none";
    return { key, file, options, isCd: options.text("media") === "cdrom" || key === "cdrom" };
  });
  const seeds = all.filter(({ file }) => /[:/]vm-[0-9]+-cloudinit(\.\w+)?$/.test(file));
  for (const { options } of seeds) options.ignore("size");
  const drives = all.filter((drive) => !seeds.includes(drive) && isOfStorage(drive));
  const [disks, cds] = [drives.filter(({ isCd }) => !isCd), drives.filter(({ isCd }) => isCd)];
  const order = bootOrderOf(settings, disks, cds);
  const placeOf = ({ key }: Drive) => (order.includes(key) ? order.indexOf(key) + 1 : undefined);
  // A zvol keeps its name if that already fits Quorate's pattern `vm-VMID-VOLUME`.
  const ownName = ({ file }: Drive) => new RegExp(`[:/]vm-${vmid}-(disk-[0-9]{1,9})$`).exec(file)?.[1];
  const isZvol = ({ file }: Drive) => !owner.isTemplate && storages.get(idOf(file))?.spec?.type === "ZFS";
  const names = uniqueNames(disks, 32, (disk) => ({
    wanted: (isZvol(disk) && ownName(disk)) || disk.key,
    fallback: disk.key,
    suffix: disk.key,
  }));
  const scsi = settings.text("scsihw") ?? "lsi";
  const volumes = [...names].map(([disk, name]): Volume => {
    const storage = storageFor(disk, owner, storages);
    const image = isZvol(disk) ? undefined : `vm-${vmid}-${disk.key}`;
    const size = sizeOf(disk);
    const sharers = owner.sharers(disk.file).join(", ");
    if (disk.options.flag("shared") === true || sharers !== "")
      disk.options.say(
        `the disk is ${sharers ? `attached to machine ${sharers} too` : "marked as shared"}, and a volume belongs to one guest on one node; leave it to one of them, and remove it from the others`,
      );
    if (image !== undefined) reportFile(disk, image, size, storages, storage.name);
    else if (sharers === "") reportDataset(disk, `vm-${vmid}-${name}`, storage, "zvol");
    disk.options.ignore("format");
    const replicate = disk.options.flag("replicate") === false ? false : undefined;
    return {
      name,
      storageName: storage.name,
      size,
      bus: busOf(disk, scsi),
      bootOrder: placeOf(disk),
      limits: diskLimitsOf(disk.options),
      replicate,
      image,
    };
  });
  for (const { options } of cds.slice(MAX_CD_DRIVES))
    options.drop(`left out: a machine has at most ${MAX_CD_DRIVES} CD drives`);
  const cdDrives = cds.slice(0, MAX_CD_DRIVES).map((cd) => {
    const image = imageOfIso(cd.file);
    const { path = "" } = storages.get(idOf(cd.file)) ?? {};
    const file = `${path}/template/${cd.file.slice(cd.file.indexOf(":") + 1)}`;
    cd.options.drop(
      `the machine waits for the ISO ${quoted(cd.file)}; remove it from machine.cdDrives, or: ${uploadCommand(file, image)}`,
    );
    return { name: cd.key, image, bootOrder: placeOf(cd) };
  });
  reportUnused(settings);
  return { volumes, cdDrives, hasCloudInit: seeds.length > 0 };
}

export function reportUnused(settings: Settings): void {
  for (const key of settings.keys(/^unused[0-9]+$/))
    settings.note(
      key,
      `${quoted(settings.text(key) ?? "")} is attached to nothing, and stays where it is; destroy it when you do not need it`,
    );
}

export function idOf(file: string): string {
  return file.slice(0, file.indexOf(":"));
}

function isOfStorage({ file, options, isCd }: Drive): boolean {
  if (/^[a-z][^:/]*:./i.test(file)) return true;
  if (file === "none") options.drop("the empty drive is left out; to insert a CD, add it to machine.cdDrives");
  else if (isCd)
    options.drop(
      "a drive or file of the host is left out; upload the CD as a GuestImage, and add it to machine.cdDrives",
    );
  else
    options.drop(
      `${quoted(file)} is a disk of the host, which a machine cannot have; upload its content as a GuestImage, and add a volume with that image`,
    );
  return false;
}

/** The machine's boot order, as Proxmox VE drive names such as `scsi0`. */
function bootOrderOf(settings: Settings, disks: readonly Drive[], cds: readonly Drive[]): string[] {
  const boot = settings.options("boot", "legacy");
  const [legacy = "cdn", named] = [boot.text("legacy"), settings.text("bootdisk")];
  const disk = disks.find(({ key }) => key === named) ?? disks[0];
  const byLetter: Record<string, string[]> = { c: [disk?.key ?? ""], d: cds.map(({ key }) => key), n: ["net"] };
  const order =
    boot.text("order") === undefined
      ? [...new Set(legacy)].flatMap((letter) => byLetter[letter] ?? [])
      : boot.list("order");
  const known = order.filter((key) => [...disks, ...cds.slice(0, MAX_CD_DRIVES)].some((drive) => drive.key === key));
  const first = order.find((key) => known.includes(key) || /^(net|usb|hostpci)/.test(key));
  if (first !== undefined && first !== known[0])
    boot.say(`${quoted(first)} is not tried first; a machine boots from its volumes and CD drives`);
  return known;
}

/**
 * The storage for an imported disk: its Proxmox VE storage, if that is imported as one of `types`. Otherwise another
 * storage on the guest's node, preferably ZFS or Btrfs.
 */
export function storageFor(
  { file, options }: Pick<Drive, "file" | "options">,
  { node }: Owner,
  storages: Storages,
  types: readonly StorageSpec["type"][] = ["ZFS", "Btrfs", "Directory"],
): Pick<StorageSpec, "name" | "dataset"> {
  const id = idOf(file);
  const own = storages.get(id);
  if (own?.spec !== undefined && types.includes(own.spec.type)) {
    if (!isOn(node, own.spec))
      options.say(`storage ${own.spec.name} is not on ${node}; add the node to its nodeNames in the Cluster`);
    return own.spec;
  }
  const possible = storageSpecs(storages).filter((spec) => isOn(node, spec) && types.includes(spec.type));
  const other = possible.find(({ type }) => type !== "Directory") ?? possible[0];
  const name = other?.name ?? (own?.spec ? "containers" : (own?.name ?? (labelOf(id, 40) || "storage")));
  const remedy =
    other === undefined
      ? `add a storage named ${name} to it`
      : `the volume goes to ${name}; change storageName before you apply it, if that lacks free space`;
  const problem = own?.spec
    ? `it needs ZFS or btrfs, unlike ${quoted(id)}`
    : `the Cluster has no storage ${quoted(id)}`;
  options.say(`${problem}; ${remedy}`);
  return { name };
}

function reportFile(
  { file, key, options }: Drive,
  image: string,
  size: string,
  storages: Storages,
  storageName: string,
): void {
  const source = `"$(pvesm path ${shellWord(file)})"`;
  options.say(`${quoted(file)} is imported from a file. With the machine off: ${exportCommands(source, image)}`);
  const target = storageSpecs(storages).find(({ name }) => name === storageName)?.dataset;
  const isSamePool = target !== undefined && storages.get(idOf(file))?.dataset?.split("/")[0] === target.split("/")[0];
  if (isSamePool)
    options.say(
      `to adopt it without a copy instead, zfs rename it to ${target}/${image}, and remove the image of volume ${key}`,
    );
  else if (bytesOf(size) > MAX_UPLOAD_BYTES)
    options.say(
      "an upload may have 256 GiB, and this disk is larger; unless its data fit, move it to ZFS in Proxmox VE, and import again",
    );
}

export function reportDataset(
  { file, options }: Pick<Drive, "file" | "options">,
  wanted: string,
  { dataset }: Pick<StorageSpec, "dataset">,
  what: "zvol" | "dataset",
): void {
  const [name = "", base] = file
    .slice(file.indexOf(":") + 1)
    .split("/")
    .reverse();
  if (base !== undefined)
    options.say(`the ${what} is a clone of ${quoted(base)}, which must stay for as long as it exists`);
  if (name !== wanted)
    options.say(
      `the ${what} needs another name. With the guest off, on each host that has it: zfs rename ${shellWord(`${dataset}/${name}`)} ${dataset}/${wanted}`,
    );
}

/** The disk's size. If unknown, it warns and returns 1Mi, which the user must correct before the guest can start. */
function sizeOf({ options }: Drive): string {
  const bytes = bytesOfSize(options.text("size")) ?? 0;
  if (bytes > 0 && bytes <= MAX_BYTES) return quantityOf(bytes);
  options.say("its size is not known; write it into the volume, or run qm rescan and import again");
  return "1Mi";
}

/**
 * An imported disk's bus; undefined means VirtIO. Disks on unsupported controllers move to SATA, which needs no extra
 * driver, and on which Linux still names them /dev/sdX.
 */
function busOf({ key, options }: Drive, scsi: string): string | undefined {
  if (key.startsWith("virtio")) return undefined;
  if (key.startsWith("scsi") && scsi.startsWith("virtio-scsi")) return "SCSI";
  if (!key.startsWith("sata"))
    options.say(
      `the disk moves from ${key.startsWith("ide") ? "IDE" : `the controller ${quoted(scsi)}`} to SATA; the guest must boot with its AHCI driver`,
    );
  return "SATA";
}
