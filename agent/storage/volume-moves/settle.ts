/**
 * Ends a move by its journal: after its attempt, whatever the outcome, and after a restart of the agent. Each step can
 * be repeated.
 */
import { GUESTS, type Guest } from "../../../crds/index.ts";
import { classify } from "../../../lib/errors.ts";
import type { Journal, Journals } from "./journal.ts";
import { driverOf, type MoveParts, retire, storageInStatus } from "./parts.ts";

/** Decides which disks count, and resumes the machine where that is safe. It needs no API server. */
export async function decide(parts: MoveParts, journals: Journals, found: Journal): Promise<Journal> {
  const { drivers, copier, memory } = parts;
  const { process, mirrorId } = found;
  let journal = found;
  const hasMirrors = mirrorId !== undefined && (journal.phase === "Copying" || journal.phase === "Switching");
  // A machine that has ended did so in its pause, so its old disks lack nothing.
  const isSwitched = hasMirrors && (await drivers.switcher(process)?.settle(process, mirrorId)) === true;
  if (journal.phase === "Switching") {
    if (isSwitched) await Promise.all(journal.disks.map((disk) => copier.flush(disk)));
    journal = await journals.set({ ...journal, phase: isSwitched ? "Switched" : "Copying" });
  }
  if (journal.phase === "Switched") await memory.moved(process.name, journal.moved);
  // A failover from a shared disk claims to lose nothing, so the status must first name the new one.
  if (journal.phase === "Copying" || !journal.isFromShared) await resume(parts, journal);
  return journal.phase === "Switched" ? journals.set({ ...journal, phase: "Recorded" }) : journal;
}

/**
 * Removes the disks that do not count, and then the journal. It stays while the status lacks a move.
 * @param journal as `decide` returned it
 */
export async function finish(parts: MoveParts, journals: Journals, journal: Journal): Promise<void> {
  const { client, namespace, caches, guests, log } = parts;
  const { name } = journal.process;
  if (journal.phase === "Copying") {
    await destroyNewDisks(parts, journal, await client.get(GUESTS, { namespace, name }));
    return journals.remove(name);
  }
  const isShown = (guest: Guest | undefined) =>
    guest !== undefined && journal.pairs.every(({ to }) => storageInStatus(guest, to.volume) === to.storage);
  if (!isShown(caches.guest(name))) {
    await guests.reportNow(name);
    const guest = await client.get(GUESTS, { namespace, name });
    if (isShown(guest)) return resume(parts, journal);
    // It has failed over to the old storage, or is gone. The disks of both storages stay.
    const isVoid = guest?.metadata.uid !== journal.guestUid || (guest.status?.run?.number ?? 0) > journal.run;
    if (!isVoid) return;
    await resume(parts, journal);
    return journals.remove(name);
  }
  await resume(parts, journal);
  // Under the lock, so that an operation with an outdated Guest fails instead of reading the old disk.
  for (const { from } of journal.pairs)
    await retire(parts, from).catch((error: unknown) =>
      log.warn({ guest: name, volume: from.volume }, `the old disk is retired later: ${classify(error).message}`),
    );
  log.info({ guest: name, volumes: journal.moved }, "volumes have moved to another storage");
  await journals.remove(name);
}

async function resume({ drivers }: MoveParts, { process, mirrorId, phase, pairs }: Journal): Promise<void> {
  const storages = phase === "Copying" ? [] : pairs.map(({ to }) => [to.volume, to.storage]);
  if (mirrorId !== undefined) await drivers.switcher(process)?.resume(process, Object.fromEntries(storages));
}

/** Another node may have taken over the move, and replaced a new disk by a copy. The guest may even run with that. */
async function destroyNewDisks(
  parts: MoveParts,
  { pairs, guestUid, run }: Journal,
  guest: Guest | undefined,
): Promise<void> {
  for (const pair of pairs) {
    const { to } = pair;
    if (parts.storages.of(to.storage) === undefined) continue;
    await parts.copier.cleanUp(pair);
    const driver = driverOf(parts, to);
    const isOwner = guest?.metadata.uid === guestUid && guest.status?.nodeName === parts.node;
    if (driver.shared && !isOwner) continue;
    const found = (await driver.list()).find(({ id }) => id.vmid === to.vmid && id.volume === to.volume);
    const isNamed = guest !== undefined && storageInStatus(guest, to.volume) === to.storage;
    // An adoption renews the uid of the disk that the status or else the spec names, even of a half-copied one.
    const uids = guest?.status?.adoptedFrom?.includes(guestUid) ? [guestUid, guest.metadata.uid] : [guestUid];
    if (found?.guest === undefined || !uids.includes(found.guest) || found.replicaOf !== undefined) continue;
    if (isNamed || found.guest !== guestUid) {
      const [state] = await driver.inspect([to]);
      const isReplaced = state?.tookOverAt !== undefined || (state?.stamp?.run ?? 0) > run;
      if (isReplaced || driver.shared || driver.replication === undefined) continue;
    }
    // Run numbers can repeat after an adoption, so they do not prove that this disk is the half-copied one.
    await (found.guest === guestUid ? driver.destroy?.(to) : retire(parts, { ...to, guest: found.guest }));
  }
}
