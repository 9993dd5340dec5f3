/** Advances each Restore through its phases, and creates its Guest, unless it restores into an existing one. Pure. */
import {
  type Backup,
  backupUidsOf,
  cloneSpec,
  DRILL_LABEL,
  decidedOf,
  findCondition,
  GUESTS,
  type Guest,
  type GuestContainer,
  hadDisks,
  hardwareOfCopy,
  inPlaceCommands,
  MANAGERS,
  MIRROR_ANNOTATION,
  notesOf,
  RESTORE_ANNOTATION,
  RESTORES,
  type Restore,
  reachesStore,
  stableUid,
  usersOfDisk,
  whyDisksAreInTheWay,
  withoutReferences,
  withoutSources,
} from "../../crds/index.ts";
import { create, patch } from "../../lib/kube/index.ts";
import { ifRefused, inOrder, type Work } from "../runtime/index.ts";
import { nodesOf, storeNamed, toPhase, type World } from "./world.ts";

type PhaseTransition = (phase: string, reason: string, message: string, nodeName?: string) => Work[];

/** A Restore that cannot begin within this time fails, so that it does not overwrite a guest unexpectedly later. */
const WAIT_MS = 600_000;

export function planRestore(world: World, restore: Restore): Work[] {
  const { metadata, spec, status = {} } = restore;
  const backup = world.backups.find((each) => each.metadata.name === spec.backupName && each.status?.id !== undefined);
  const guestName = status.guestName ?? spec.guestName ?? backup?.spec.guestName;
  const to: PhaseTransition = (phase, reason, message, nodeName) =>
    toPhase(world, RESTORES, restore, phase, { reason, message }, { nodeName, ...(guestName && { guestName }) });
  const guest = world.guests.find((each) => each.metadata.name === guestName);
  if (guest !== undefined && guest.metadata.annotations?.[RESTORE_ANNOTATION] === metadata.uid)
    return [...keepHardware(restore, guest), ...follow(world, restore, guest, to)];
  if (status.phase === "Running" && !spec.inPlace)
    return to("Failed", "UnknownGuest", `Guest "${guestName}" was deleted`);
  if (status.phase === "Running") return followInPlace(world, restore, guest, to);
  const isLate = world.wallMs - Date.parse(metadata.creationTimestamp ?? "") > WAIT_MS;
  const store = backup && storeNamed(world, backup.spec.storeName);
  if (backup === undefined || store === undefined)
    return to(
      isLate ? "Failed" : "Pending",
      "BackupNotFound",
      `there is no complete Backup "${spec.backupName}"; see kubectl quorate backup list`,
    );
  const node = spec.inPlace ? guest?.status?.nodeName : spec.nodeName;
  if (node !== undefined && (world.isLost(node) || !reachesStore(node, store)))
    return to(
      "Failed",
      "NodeNotReady",
      `${node} has no agent, or is not in nodeNames of BackupStore "${store.metadata.name}"`,
    );
  if (spec.inPlace) {
    if (guest === undefined || node === undefined)
      return to("Failed", "UnknownGuest", `there is no Guest "${guestName}" with a node; restore it as a new guest`);
    const refusal = whyNotInPlace(restore, isLate) ?? whyNotItsBackup(world, restore, backup, guest);
    return refusal === undefined
      ? [...to("Running", "Downloading", `${node} downloads the disks`, node), ...mark(restore)]
      : to("Failed", "Aborted", refusal);
  }
  if (guest !== undefined)
    return to("Failed", "NameTaken", `Guest "${guestName}" exists; restore --in-place, or --as another name`);
  const obstacle = whyDisksAreInTheWay(guestName ?? "", spec.backupName, world) ?? whyItWouldStart(world, guestName);
  if (obstacle !== undefined) return to("Failed", "NameTaken", obstacle);
  if (isLate)
    return to(
      "Failed",
      "NotRestored",
      `Guest "${guestName}" could not be created; the log of the controllers says why`,
    );
  const [reader] = nodesOf(world, store);
  if (status.definition === undefined)
    return reader === undefined
      ? to("Pending", "NoNode", "no node that reaches the store has an agent")
      : to("Preparing", "Preparing", "the guest's definition is read", node ?? reader);
  const made = newGuest(world, restore, backup, store.spec.nodeNames === undefined ? node : status.nodeName);
  const known = world.clusters.flatMap((cluster) => cluster.spec.storages ?? []).map(({ name }) => name);
  const lacking = made.spec.volumes.find(({ storageName }) => !known.includes(storageName));
  if (lacking !== undefined)
    return to(
      "Failed",
      "StorageMissing",
      `this cluster has no storage "${lacking.storageName}"; choose one of ${known.join(", ")}`,
    );
  const refused = ({ message }: Error) =>
    inOrder(...to("Failed", "NotRestored", `Guest "${guestName}" could not be created: ${message}`.slice(0, 1024)));
  return [ifRefused(create(GUESTS, made, MANAGERS.backups), refused)];
}

/**
 * Tracks a Restore into an existing guest. While the restoring node is lost, the Restore waits, or fails if the guest
 * is no longer bound to that node.
 */
function followInPlace(world: World, restore: Restore, guest: Guest | undefined, to: PhaseTransition): Work[] {
  const { nodeName = "" } = restore.status ?? {};
  if (world.isLost(nodeName))
    return guest?.status?.nodeName === nodeName
      ? [
          ...to("Running", "NodeLost", `${nodeName} does not answer; the restore resumes when it is back`),
          ...mark(restore),
        ]
      : to("Failed", "NodeLost", `${nodeName} was lost; restore again`);
  const hasReturned = findCondition(restore, "Ready")?.reason === "NodeLost";
  return [...(hasReturned ? to("Running", "Downloading", `${nodeName} downloads the disks`) : []), ...mark(restore)];
}

/** A restored guest must stay stopped, because the original may still run in another cluster. */
function whyItWouldStart({ resources, namespace }: World, name: string | undefined): string | undefined {
  if (!resources.some(({ metadata, spec }) => metadata.name === name && spec.state === "Started")) return undefined;
  return `HAResource "${name}" would start the restored guest, although the original may still run. Restore again after: kubectl delete haresource ${name} -n ${namespace}`;
}

function whyNotInPlace({ metadata }: Restore, isLate: boolean): string | undefined {
  // RESTORE_ANNOTATION marks a Restore that already ran. If that object is reapplied, as from a backup of the
  // Kubernetes objects, it must not overwrite the guest's disks again.
  if (RESTORE_ANNOTATION in (metadata.annotations ?? {}))
    return "this Restore was carried out before; create a new one";
  return isLate ? "this Restore was not begun within ten minutes; create a new one" : undefined;
}

function whyNotItsBackup({ clusters }: World, { spec }: Restore, { status = {} }: Backup, guest: Guest) {
  const { origin, clusterUid, guestUid = stableUid(guest) } = status;
  const isKnown =
    backupUidsOf(guest).includes(guestUid) || clusters.some((cluster) => stableUid(cluster) === clusterUid);
  if (spec.guestName !== undefined || (origin === undefined && isKnown)) return undefined;
  const owner = origin === undefined ? "another guest with this name" : `another cluster, in namespace "${origin}"`;
  return `the backup is of ${owner}; if you mean it, name the guest that gets it (--as)`;
}

function mark({ metadata }: Restore): Work[] {
  const change = { metadata: { annotations: { [RESTORE_ANNOTATION]: metadata.uid } } };
  return RESTORE_ANNOTATION in (metadata.annotations ?? {})
    ? []
    : [patch(RESTORES, metadata, change, MANAGERS.backups)];
}

/** Why the Restore's Guest will not get the backup's data: it has found the disks of an earlier guest of its name. */
function whyOtherDisks({ namespace }: World, { spec: { backupName } }: Restore, guest: Guest): string | undefined {
  const { name } = guest.metadata;
  const decided = decidedOf(guest);
  if (decided === "Adopt" || guest.status?.adoptedFrom?.length)
    return `Guest "${name}" has adopted the disks of an earlier guest, and has no data of the backup. To overwrite them, restore with --in-place`;
  if (decided !== undefined || findCondition(guest, "Ready")?.reason !== "NotAdopted") return undefined;
  return `a host still has the disks of an earlier guest "${name}". To overwrite them: ${inPlaceCommands(name, backupName, namespace)}. To keep them, delete Guest "${name}", and restore with --as and another name`;
}

function follow(world: World, restore: Restore, guest: Guest, to: PhaseTransition): Work[] {
  const obstacle = whyOtherDisks(world, restore, guest);
  if (obstacle !== undefined) return to("Failed", "NameTaken", obstacle);
  const { name } = guest.metadata;
  const { nodeName, source } = guest.status ?? {};
  const { state, reason = "Downloading", message = "its disks are downloaded" } = source ?? {};
  if (state === "Filled" && hadDisks(guest))
    return to("Completed", "Completed", `Guest "${name}" has the disks of the backup`, nodeName);
  if (state === "Failed") return to("Failed", reason, `${message}. Guest "${name}" tries again until it is deleted`);
  if (nodeName !== undefined && world.isLost(nodeName)) {
    const lost = `${nodeName} does not answer; the restore resumes when it is back. Or delete Guest "${name}", and restore again`;
    return to("Running", "NodeLost", lost, nodeName);
  }
  const unplaced = nodeName === undefined ? findCondition(guest, "Ready") : undefined;
  return to("Running", unplaced?.reason ?? reason, unplaced?.message ?? message, nodeName);
}

function definitionOf({ status }: Restore): Guest {
  return JSON.parse(status?.definition ?? "") as Guest;
}

/**
 * Builds the Guest that a Restore creates. Under its original name it keeps its identity; under another it is a clone.
 * It never starts automatically, because the original guest may still run somewhere.
 */
function newGuest(world: World, restore: Restore, backup: Backup, node: string | undefined) {
  const was = definitionOf(restore);
  const name = restore.status?.guestName ?? "";
  const isSame = name === was.metadata.name;
  // If the backup is restored under a new name, record the old one, so that the Libvirt driver treats it as a new VM.
  const guestName = isSame ? was.spec.source?.backup?.guestName : was.metadata.name;
  const source = {
    backup: { storeName: backup.spec.storeName, id: backup.status?.id ?? "", ...(guestName && { guestName }) },
  };
  const {
    vmid: _vmid,
    initialNodeName: _node,
    runStrategy,
    machine,
    container,
    volumes = [],
    template,
    ...rest
  } = (isSame ? undefined : cloneSpec(was.spec, source)) ?? was.spec;
  // Reuse the backed-up guest's vmid if it is free: MAC addresses and cloud-init's instance ID derive from it.
  const vmid = was.status?.vmid;
  const isFree =
    vmid !== undefined &&
    usersOfDisk({ vmid }, world).length === 0 &&
    !world.inventories.some(({ status }) => status?.disks?.some((disk) => disk.vmid === vmid));
  const spec = {
    ...rest,
    onBoot: false,
    source,
    volumes: withoutSources(volumes).map((volume) => ({
      ...volume,
      storageName: restore.spec.storageName ?? volume.storageName,
    })),
    ...(machine !== undefined && { machine: withoutReferences(machine) }),
    ...(container !== undefined && { container: withoutImage(container) }),
    // Omit `template.overrides`. They are already merged into the spec, and merging them again would undo these edits.
    ...(template?.takenSpec && { template: { name: template.name, takenSpec: template.takenSpec } }),
    ...(runStrategy !== undefined && { runStrategy: runStrategy === "Always" ? ("Halted" as const) : runStrategy }),
    ...(isSame && isFree && { vmid }),
    ...(node !== undefined && { initialNodeName: node }),
  };
  const mirror = isSame ? mirrorIdOf(world, restore, was) : undefined;
  const annotations = {
    ...notesOf(was.metadata),
    [RESTORE_ANNOTATION]: restore.metadata.uid ?? "",
    ...(mirror !== undefined && { [MIRROR_ANNOTATION]: mirror }),
  };
  // If the backup is of a FailoverTest's clone, drop `DRILL_LABEL`, or the agent would treat the disks as temporary.
  const { [DRILL_LABEL]: _drill, ...labels } = isSame ? (was.metadata.labels ?? {}) : {};
  return { metadata: { namespace: world.namespace, name, labels, annotations }, spec };
}

/**
 * The value of `MIRROR_ANNOTATION` for a mirrored guest that is restored from a backup. The guest may be running at the
 * peer site. Restored disks carry no mirror epoch, so only the annotation keeps it from starting at this site too.
 */
function mirrorIdOf({ guestMirrors }: World, restore: Restore, { metadata }: Guest): string | undefined {
  const record = guestMirrors.find((each) => each.metadata.name === metadata.name);
  // At a standby site, the restored disks must not replace the mirror's standby copy. Return the Restore's uid, which
  // matches no GuestMirror, so that the mirror treats the restored Guest as unrelated.
  if (record?.status?.role === "Standby") return restore.metadata.uid;
  return record?.spec.id ?? metadata.annotations?.[MIRROR_ANNOTATION];
}

function withoutImage({ image: _image, ...container }: GuestContainer): GuestContainer {
  return container;
}

function keepHardware(restore: Restore, { metadata, status }: Guest): Work[] {
  const was = definitionOf(restore);
  if (was.status?.hardware === undefined || status?.hardware !== undefined) return [];
  const hardware = hardwareOfCopy(was.status.hardware, metadata.name === was.metadata.name ? undefined : metadata.uid);
  return [
    patch(GUESTS, metadata, { metadata: { uid: metadata.uid }, status: { hardware } }, MANAGERS.backups, "status"),
  ];
}
