/** Scenario operations on snapshots, clones, backups, FailoverTests and volumes, and faults of a guest's process. */
import { journalFile } from "../../agent/protection/snapshots/index.ts";
import {
  BACKUP_STORES,
  BACKUPS,
  cloneSpec,
  definitionOf,
  FAILOVER_TESTS,
  GUEST_SNAPSHOTS,
  GUESTS,
  type Guest,
  type GuestVolume,
  placedVolumes,
  RESTORES,
  type Restore,
} from "../../crds/index.ts";
import { type KubeApi, type KubeObject, type ResourceType, SECRETS } from "../../lib/kube/index.ts";
import { change, create, remove } from "../administration.ts";
import { NAMESPACE } from "../cluster-objects.ts";
import { vmidOf, volumeSpec } from "../disks/objects.ts";
import { PROMPT } from "../host/guest-units.ts";
import type { Op } from "../scenario.ts";
import type { Stage } from "../stage.ts";

type OfGuest = KubeObject & { readonly spec: { readonly guestName?: string; readonly backupName?: string } };

const STORE = "vault";
const DRILL_TIMEOUT_SECONDS = 60;
const KINDS: Readonly<Record<string, ResourceType<OfGuest>>> = {
  snapshot: GUEST_SNAPSHOTS,
  backup: BACKUPS,
  restore: RESTORES,
  drill: FAILOVER_TESTS,
};

const OPERATIONS: Readonly<Record<string, (op: Op, world: Stage) => void>> = {
  "snapshot.take": (op, world) =>
    create(world, GUEST_SNAPSHOTS, { metadata: newName(op, world), spec: { guestName: guestOf(op) } }),
  "snapshot.restore": (op, world) => {
    const { metadata, spec } = named(op, world, GUEST_SNAPSHOTS) ?? {};
    const restoreRequest = (spec?.restoreRequest ?? 0) + 1;
    if (metadata !== undefined) change(world, GUEST_SNAPSHOTS, metadata.name, { spec: { restoreRequest } });
  },
  "snapshot.delete": (op, world) => deleteObject(op, world, GUEST_SNAPSHOTS),
  "guest.clone": clone,
  "backup.take": (op, world) =>
    create(world, BACKUPS, {
      metadata: newName(op, world),
      spec: { guestName: guestOf(op), storeName: STORE, state: "Kept" },
    }),
  "backup.restore": (op, world) => {
    const backup = named(op, world, BACKUPS, ({ status }) => status?.phase === "Completed");
    const inPlace = op.as === undefined;
    // Restore a backup as a new guest only for machines. A second service would share the original's systemd unit.
    if (backup === undefined || !(inPlace || world.scenario.services[guestOf(op)]?.machine)) return;
    create(world, RESTORES, {
      metadata: newName({ op: "restore" }, world),
      spec: { backupName: backup.metadata.name, guestName: String(op.as ?? op.service), inPlace },
    });
  },
  "backup.delete": (op, world) => {
    const backup = named(op, world, BACKUPS);
    if (backup !== undefined) change(world, BACKUPS, backup.metadata.name, { spec: { state: "Discarded" } });
  },
  /** Creates a FailoverTest, which boots a clone of the guest's copy or, with `from_backup`, of its newest backup. */
  "drill.run": (op, world) =>
    create(world, FAILOVER_TESTS, {
      metadata: newName(op, world),
      spec: {
        guestName: guestOf(op),
        ...(op.from_backup === true && { backupStoreName: STORE }),
        readiness: { type: "Console", text: PROMPT },
        timeoutSeconds: DRILL_TIMEOUT_SECONDS,
        timeZone: "UTC",
        maxAgeDays: 35,
      },
    }),
  /** Deletes a GuestSnapshot, Backup, Restore or FailoverTest. With `seconds`, recreates it after that delay. */
  "operation.delete": (op, world) => deleteObject(op, world, KINDS[String(op.kind)] ?? GUEST_SNAPSHOTS),
  /** Adds a new volume or, with `name`, one that was removed. */
  "volume.add": (op, world) =>
    editVolumes(op, world, (volumes) => [...volumes, volumeSpec(newName({ ...op, op: "disk" }, world).name)]),
  "volume.grow": (op, world) =>
    editVolumes(op, world, (volumes) =>
      volumes.map((volume) => ({ ...volume, size: `${Number.parseInt(volume.size, 10) + 1}Mi` })),
    ),
  /** Removes the volume at `index`, by default the last. The first one stays. */
  "volume.remove": (op, world) =>
    editVolumes(op, world, (volumes) => volumes.filter((_, i) => i === 0 || i !== (op.index ?? volumes.length - 1))),
  /** Moves the volume `name`, or all volumes, to `storage`. */
  "volume.move": (op, world) =>
    editVolumes(op, world, (volumes, { status }) => {
      // Skip volumes that are not in `status.volumes` yet: the real API server refuses to change their `storageName`.
      const isChosen = (name: string) =>
        (op.name ?? name) === name && status?.volumes?.some((each) => each.name === name);
      return volumes.map((volume) => (isChosen(volume.name) ? { ...volume, storageName: String(op.storage) } : volume));
    }),
  /** Cancels unfinished storage moves, by resetting each volume's `storageName` to where its disk is. */
  "volume.revert": (op, world) => editVolumes(op, world, (_, guest) => [...placedVolumes(guest)]),
  /** The guest powers itself off. */
  "guest.shutdown": (op, { guests, disks, nodes }) => {
    for (const node of guests.nodesOf(guestOf(op))) {
      if (nodes.get(node)?.isFrozen !== false || guests.hangs(guestOf(op), node)) continue;
      disks.write(guestOf(op), node);
      guests.setRunning(guestOf(op), node, false);
    }
  },
  /** Makes the guest's process unresponsive until it is killed, or the scenario repairs all faults. */
  "guest.hang": (op, { guests }) => {
    for (const node of guests.nodesOf(guestOf(op))) guests.hang(guestOf(op), node);
  },
  /** Sets whether `node` (default: all) reaches the BackupStore, and how many `seconds` a volume's transfer takes. */
  "store.reach": ({ node, up, seconds }, { disks }) =>
    disks.repository.setLink(node as string, up !== false, typeof seconds === "number" ? seconds * 1000 : undefined),
};

/** Performs a scenario operation. @returns false if it is not one of this file's `OPERATIONS` */
export function operateOnProtection(op: Op, world: Stage): boolean {
  if (op.op === "repair") {
    world.disks.repository.setLink(undefined, true);
    world.guests.endHangs();
    for (const service of world.disks.writers.keys())
      if (interruptedRestore(service, world)) operateOnProtection({ op: "backup.restore", service }, world);
  }
  const operation = Object.hasOwn(OPERATIONS, op.op) ? OPERATIONS[op.op] : undefined;
  operation?.(op, world);
  return operation !== undefined;
}

/** The failed Restore whose journal keeps the guest from starting. */
export function interruptedRestore(guest: string, { api, nodes }: Stage): Restore | undefined {
  const file = journalFile(api.peek(GUESTS, { namespace: NAMESPACE, name: guest })?.status?.vmid ?? 0);
  return api
    .all(RESTORES)
    .filter(({ status }) => status?.phase === "Failed")
    .find(({ metadata, status }) =>
      nodes
        .get(status?.nodeName ?? "")
        ?.disk.read(file)
        ?.includes(`"${metadata.uid}"`),
    );
}

export async function declareStore(admin: KubeApi): Promise<void> {
  const metadata = { namespace: NAMESPACE, name: STORE };
  await admin.create(SECRETS, { metadata, type: "Opaque", data: { RESTIC_PASSWORD: btoa("simulated") } });
  const verification = { schedule: "sun 05:00", timeZone: "UTC", dataPercent: 10 };
  const spec = { rest: { url: "https://vault.invalid/" }, secretName: STORE, verification };
  await admin.create(BACKUP_STORES, { metadata, spec });
}

/** Creates a Guest from a GuestSnapshot, as `kubectl quorate clone` does. Skips guests that are systemd services. */
function clone(op: Op, world: Stage): void {
  const snapshot = named(op, world, GUEST_SNAPSHOTS, (each) => each.status?.definition !== undefined);
  const definition = snapshot && definitionOf(snapshot);
  if (definition === undefined || snapshot?.status?.nodeName === undefined) return;
  const spec = cloneSpec(definition, { snapshotName: snapshot.metadata.name });
  const [name, vmid] = [String(op.as), vmidOf(String(op.as))];
  if (spec === undefined) return;
  create(world, GUESTS, {
    metadata: { namespace: NAMESPACE, name },
    spec: { ...spec, ...(vmid && { vmid }), initialNodeName: snapshot.status.nodeName },
  });
}

function deleteObject(op: Op, world: Stage, type: ResourceType<OfGuest>): void {
  const object = named(op, world, type);
  if (object === undefined) return;
  const metadata = { namespace: NAMESPACE, name: object.metadata.name };
  remove(world, type, metadata.name);
  if (typeof op.seconds === "number")
    world.time.after(op.seconds * 1000, () => create(world, type, { metadata, spec: object.spec }));
}

function editVolumes(
  op: Op,
  world: Stage,
  edit: (volumes: readonly GuestVolume[], guest: Guest) => GuestVolume[],
): void {
  const guest = world.api.peek(GUESTS, { namespace: NAMESPACE, name: guestOf(op) });
  if (guest?.spec.volumes === undefined) return;
  const volumes = edit(guest.spec.volumes, guest);
  change(world, GUESTS, guestOf(op), { spec: { volumes } });
  for (const { name } of guest.spec.volumes)
    if (!volumes.some((kept) => kept.name === name))
      world.env("volume.removed", { subject: guestOf(op), volume: name });
}

/** The object called `op.name`, or else the newest one of the guest `op.service` for which `fits` is true. */
function named<T extends OfGuest>(op: Op, { api }: Stage, type: ResourceType<T>, fits = (_: T) => true): T | undefined {
  if (typeof op.name === "string") return api.peek(type, { namespace: NAMESPACE, name: op.name });
  const created = ({ metadata }: T) => Date.parse(metadata.creationTimestamp ?? "");
  const own = api.all(type).filter((each) => each.spec.guestName === op.service && fits(each));
  return own.sort((a, b) => created(a) - created(b)).at(-1);
}

/** `op.name`, or a generated name that is unique across both sites, because they share one backup repository. */
function newName(op: Op, { disks }: Stage): { namespace: string; name: string } {
  return { namespace: NAMESPACE, name: String(op.name ?? `${op.op.split(".")[0]}-${++disks.names}`) };
}

function guestOf(op: Op): string {
  return String(op.service);
}
