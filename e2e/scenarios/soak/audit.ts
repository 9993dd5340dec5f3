/** The checks at the end of a soak test. They ask the hosts' own tools, not the agents. */
import assert from "node:assert/strict";
import { globSync } from "node:fs";
import type { Backup, Guest, GuestSnapshot, RecoveryPoint } from "../../../crds/index.ts";
import type { LabHost } from "../../lab/index.ts";
import { HOSTS, MACHINE, STORE } from "../all-features.ts";
import { isWithin } from "./ledger.ts";
import { log, type Soak, until } from "./soak.ts";

/** One for each of two jobs, the mirror and the backups, and the next of each while it runs. */
const MOST_SNAPSHOTS = 8;
const JOURNALS = ["moves", "arriving", "restores", "sources", "takeover", "volume-moves", "volume-sources"].map(
  (name) => `/var/lib/quorate/${name}`,
);

/** Counts the records on the disk of a guest that was cloned or restored from the machine or the container. */
export async function recordsOnDisk({ east }: Soak, guest: string, isMachine: boolean): Promise<number> {
  const { nodeName = "", vmid } = (await east.get<Guest>("guest", guest)).status ?? {};
  const file = isMachine ? "records/live/disk.raw" : "root/live/records";
  const count = ["-acE", "(^|record )[0-9]+", `/srv/btrfs/vm-${vmid}-${file}`];
  return Number(await east.lab.host(nodeName).output("grep", count));
}

export async function requireRestorableBackups(soak: Soak): Promise<void> {
  const { east } = soak;
  const listed = (await east.list<Backup>("backups")).filter(({ status }) => status?.phase === "Completed");
  const saved = soak.subjects.flatMap((subject) => subject.saved).filter(({ kind }) => kind === "backup");
  for (const { name } of saved)
    assert.ok(
      listed.some(({ metadata }) => metadata.name === name),
      `${name} is not listed`,
    );
  for (const { metadata, spec } of listed) {
    const name = soak.newName("restored");
    await east.quorate(`backup restore ${metadata.name} --as ${name}`);
    const records = await recordsOnDisk(soak, name, spec.guestName === MACHINE);
    // The action may have failed although its backup completed.
    const span = saved.find((each) => each.name === metadata.name) ?? { least: 1, most: Infinity };
    assert.ok(isWithin(records, span), `${metadata.name} has ${records} records, not ${JSON.stringify(span)}`);
    log(`${metadata.name} of ${spec.guestName} has ${records} records`);
  }
}

/** Removes clones, snapshots and recovery points with ordinary commands, and asserts that nothing is left. */
export async function requireNoLeaks(soak: Soak): Promise<void> {
  const { east, subjects } = soak;
  await east.kubectl("delete failovertests --all");
  const isSubject = ({ metadata }: Guest) => subjects.some(({ name }) => name === metadata.name);
  for (const { metadata } of (await east.list<Guest>("guests")).filter((guest) => !isSubject(guest)))
    await east.quorate(`remove ${metadata.name} --confirm ${metadata.name}`);
  for (const { metadata } of await east.list<RecoveryPoint>("recoverypoints"))
    await east.quorate(`recovery-points discard ${metadata.name}`);
  for (const { metadata } of await east.list<GuestSnapshot>("guestsnapshots"))
    await east.quorate(`snapshot delete ${metadata.name}`);
  for (const subject of subjects) subject.saved = subject.saved.filter(({ kind }) => kind !== "snapshot");
  await until("the end of all leftovers", async () => {
    const guests = await east.list<Guest>("guests");
    const leaks = [
      ...guests.flatMap(({ metadata, status }) => (status?.lock ? `${metadata.name} is locked: ${status.lock}` : [])),
      ...globSync(`${east.lab.shared}/${STORE}/locks/*`),
      ...(await Promise.all(HOSTS.map((name) => leaksOn(east.lab.host(name), guests)))).flat(),
    ];
    assert.deepEqual(leaks, []);
    return true;
  });
}

async function leaksOn(host: LabHost, guests: readonly Guest[]): Promise<string[]> {
  const lines = async (script: string) => (await host.output("sh", ["-c", script])).split("\n").filter(Boolean);
  // A removed volume keeps its disk.
  const volumes = guests.flatMap(({ spec, status }) =>
    [...(spec.volumes ?? []), ...(status?.volumes ?? [])].map(({ name }) => `vm-${status?.vmid}-${name}`),
  );
  const data = await lines(
    "zfs list -H -r -t all -o name tank/guests | tail -n +2; btrfs subvolume list /srv/btrfs | cut -d' ' -f9-",
  );
  // The parent of ZFS receives stays. Anything below it has leaked.
  const expected = new RegExp(
    `(^|/)((${volumes.join("|")})(/live|(@|/versions/)quorate-\\d+-(?!user)[^/]*)?|.*images?[-/].*|\\.quorate-recv)$`,
  );
  const crowded = volumes.filter((name) => data.filter((each) => each.includes(`${name}`)).length > MOST_SNAPSHOTS + 1);
  const here = guests.filter(({ status }) => status?.nodeName === host.name).map(({ metadata }) => metadata.name);
  const units = await lines("systemctl list-units --plain --no-legend 'quorate-guest-*' | cut -d' ' -f1");
  return [
    ...data.filter((name) => !expected.test(name)),
    ...crowded.map((name) => `${name} has too many snapshots: ${data.filter((each) => each.includes(`${name}`))}`),
    ...units.filter((unit) => !here.some((name) => unit.includes(`.${name}.`))),
    ...(await lines("systemctl list-units --plain --no-legend --state=failed 'quorate*'")),
    ...(await lines(`find ${JOURNALS.join(" ")} -type f 2>/dev/null; true`)),
  ].map((leak) => `${host.name}: ${leak}`);
}
