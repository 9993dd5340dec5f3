/**
 * The files that agents and keepers of earlier releases left on their hosts, and the annotations of their Leases, read
 * by today's code.
 */
import assert from "node:assert/strict";
import { basename, dirname } from "node:path";
import { describe, it } from "node:test";
import { requireAllowedConf } from "../../agent/cluster/corosync/conf-allowed.ts";
import { readStarted as startedContainer } from "../../agent/guests/drivers/container/started.ts";
import { readGuestRecords } from "../../agent/guests/drivers/guest-records.ts";
import { RECORD as HARDWARE } from "../../agent/guests/drivers/hardware-records.ts";
import { SYNC_MARK } from "../../agent/guests/drivers/machine/sync/marks.ts";
import { readStarted as startedMachine } from "../../agent/guests/drivers/qemu/started.ts";
import { BootFile } from "../../agent/ha/lrm/boot-file.ts";
import { LeaseFile } from "../../agent/ha/lrm/lease-file.ts";
import { FILE as MOVING_GUESTS } from "../../agent/ha/lrm/self-shutdowns.ts";
import { readStopTimeouts } from "../../agent/ha/shutdown/stop-timeouts.ts";
import { FakeHost } from "../../agent/host/testing/fake-host.ts";
import { loadConfig } from "../../agent/keeper/config.ts";
import { proofRecord, stateFile } from "../../agent/keeper/state-file.ts";
import { SOCKET_PATH, STATE_PATH } from "../../agent/keeper/unit.ts";
import { readLedger, SPENT_RELEASES } from "../../agent/ledger/file.ts";
import { API_SERVERS } from "../../agent/main.ts";
import { FILE as SEEN_GUESTS } from "../../agent/mirrors/seen-guests.ts";
import { MARK } from "../../agent/operations/migration/marks.ts";
import { ARRIVING } from "../../agent/operations/migration/mechanics/arriving-disks.ts";
import { readTakeOver } from "../../agent/operations/owner/take-over.ts";
import { JOURNAL as VOLUME_MOVE } from "../../agent/operations/volume-moves/journal.ts";
import { deletedSets, RECORD as SNAPSHOT } from "../../agent/protection/snapshots/records.ts";
import { readJournal } from "../../agent/protection/snapshots/restore-journal.ts";
import { FILL } from "../../agent/protection/snapshots/sources.ts";
import { FILL as VOLUME_FILL } from "../../agent/protection/snapshots/volume-sources.ts";
import { FILE as HANDOVER } from "../../agent/replication/jobs/handover-disks.ts";
import { FILE as SYNC_COPY } from "../../agent/replication/sync/copies.ts";
import { JOURNAL as SYNC_TARGET } from "../../agent/replication/sync/mechanics/target.ts";
import { PATHS } from "../../agent/runtime/index.ts";
import { RECOVERY_POINT } from "../../agent/storage/drivers/btrfs/btrfs-recovery-points.ts";
import { VOLUME } from "../../agent/storage/drivers/btrfs/btrfs-volume.ts";
import { idleStamp } from "../../agent/storage/drivers/idle-stamps.ts";
import { TRIAL } from "../../agent/storage/drivers/trial.ts";
import * as api from "../../crds/index.ts";
import { allHostsOf, fixtureOf, missingIn } from "./fixtures.ts";
import { FIRST, NUMBERED, RELEASED, WITH_CLONES } from "./release.ts";

type Reader = (host: FakeHost, path: string, stored: Record<string, never>) => unknown;

const asIs =
  (file: { read(host: FakeHost, path: string): unknown }): Reader =>
  (host, path) =>
    file.read(host, path);

/** By the start of a path. Each returns all that the file holds. */
const READERS: Record<string, Reader> = {
  "/etc/quorate/keeper.json": (host) => loadConfig(host.path("/etc/quorate/keeper.json")),
  [STATE_PATH]: (host) => stateFile(host.path(STATE_PATH)).load(),
  [`${SOCKET_PATH}.proof`]: (host) => proofRecord(host.path(`${SOCKET_PATH}.proof`)).load(),
  [PATHS.bootOrder]: (host) => new BootFile(host).read(),
  [PATHS.lease]: async (host, _, { bootId, lease }) => {
    const [namespace, name] = `${lease}`.split("/");
    return { bootId, lease, ...(await new LeaseFile(host, namespace, name).read(bootId)) };
  },
  [PATHS.guestRecords]: async (host, path) => (await readGuestRecords(host, basename(path).split(".")[0]))[0],
  [PATHS.takeovers]: (host) => readTakeOver(host, "lab", "web1"),
  [PATHS.restores]: (host, _, { vmid }) => readJournal(host, vmid),
  [PATHS.started]: (host, _, key) => startedMachine(host, key),
  [PATHS.containers]: (host, _, { guest }) => startedContainer(host, guest),
  [`${PATHS.snapshots}/deleted-`]: (host, path) => deletedSets(host, Number(path.split("-").at(-1))),
  [PATHS.snapshots]: asIs(SNAPSHOT),
  [PATHS.sources]: asIs(FILL),
  [PATHS.hardware]: asIs(HARDWARE),
  [PATHS.arrivingDisks]: asIs(ARRIVING),
  [PATHS.migrations]: asIs(MARK),
  [PATHS.movingGuests]: asIs(MOVING_GUESTS),
  [PATHS.mirrored]: (host, path) => (path.endsWith(".releases.json") ? SPENT_RELEASES : SEEN_GUESTS).read(host, path),
  [PATHS.handovers]: asIs(HANDOVER),
  [PATHS.apiServers]: asIs(API_SERVERS),
  [PATHS.syncSources]: asIs(SYNC_MARK),
  [PATHS.syncCopies]: asIs(SYNC_COPY),
  [PATHS.syncTargets]: asIs(SYNC_TARGET),
  [PATHS.volumeMoves]: asIs(VOLUME_MOVE),
  [PATHS.volumeSources]: asIs(VOLUME_FILL),
  [PATHS.ledger]: (host, path) => readLedger(host, basename(path, ".json")),
  [PATHS.idleStamps]: (host, path) => idleStamp(host, Number(basename(path))),
  [PATHS.idleStampsOnDisk]: (host, path) => idleStamp(host, Number(basename(path))),
  [PATHS.stopTimeouts]: readStopTimeouts,
  [PATHS.storageTrials]: asIs(TRIAL),
  "/srv/btrfs/vm-": asIs(VOLUME),
  "/srv/btrfs/kept-": asIs(RECOVERY_POINT),
};

/** Not JSON: the input of other programs, and what the topic `upgrade` covers. */
const NOT_READ = /\/(corosync\.conf|sleep-masks|seccomp|fstab|config)$|\/backups\//;

for (const commit of WITH_CLONES)
  it(`${commit} was recorded with a synchronous job and a storage move in progress`, () => {
    const folders = Object.values(fixtureOf(commit).hosts).flatMap(({ files }) => Object.keys(files).map(dirname));
    for (const folder of [PATHS.syncSources, PATHS.syncTargets, PATHS.syncCopies, PATHS.volumeMoves])
      assert.ok(folders.includes(folder), folder);
  });

for (const commit of [...NUMBERED, RELEASED, FIRST]) {
  describe(`what ${commit} left`, () => {
    const fixture = fixtureOf(commit);
    const { hosts, running } = fixture;

    it("corosync.conf is one that an agent allows", () => {
      const conf = hosts.n2.files["/etc/corosync/corosync.conf"];
      assert.match(conf, /nodelist/);
      requireAllowedConf(conf);
    });

    for (const [name, { files }] of allHostsOf(fixture)) {
      it(`the files of ${name} are read whole`, async () => {
        for (const [path, text] of Object.entries(files).filter(([path]) => !NOT_READ.test(path))) {
          using host = new FakeHost();
          await host.writeFileAtomic(path, text, { mode: 0o600 });
          const [, read] = Object.entries(READERS).find(([start]) => path.startsWith(start)) ?? assert.fail(path);
          const stored = JSON.parse(text);
          assert.deepEqual(missingIn(await read(host, path, stored), stored), [], path);
        }
      });
    }

    it("the Lease of a node says who its members are", () => {
      const { annotations = {} } =
        running.find(({ metadata }) => metadata.name === api.nodeLeaseName("n1"))?.metadata ?? {};
      const membership = api.parseNodeMembership(annotations[api.MEMBERSHIP_ANNOTATION]);
      assert.deepEqual(missingIn(membership, { quorate: true, members: [1, 2, 3], nodeId: 1 }), []);
      if (commit === FIRST) return;
      assert.ok(api.parseRunningGuests(annotations[api.GUESTS_ANNOTATION])?.has("web1"));
      assert.ok(api.parseBeat(annotations[api.BEAT_ANNOTATION])?.bootId);
    });
  });
}
