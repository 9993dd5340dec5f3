/** The files that agents and keepers of earlier releases left on their hosts, and the annotations of their Leases, read by today's code. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { requireAllowedConf } from "../../agent/corosync/conf-allowed.ts";
import { remembered } from "../../agent/guests/memory.ts";
import { BootFile } from "../../agent/ha/boot-file.ts";
import { LeaseFile } from "../../agent/ha/lease-file.ts";
import { FakeHost } from "../../agent/host/testing/fake-host.ts";
import { readTakeOver } from "../../agent/owner/take-over.ts";
import * as api from "../../crds/index.ts";
import { loadConfig } from "../../keeper/config.ts";
import { proofRecord, stateFile } from "../../keeper/state-file.ts";
import { SOCKET_PATH, STATE_PATH } from "../../keeper/unit.ts";
import { fixtureOf, missingIn } from "./fixtures.ts";
import { FIRST, RELEASED } from "./release.ts";

type Reader = (host: FakeHost, stored: { bootId: string; lease: string }) => unknown;

/** Each finds its file by itself, and returns all that the file says. */
const READERS: Record<string, Reader> = {
  "/etc/quorate/keeper.json": (host) => loadConfig(host.path("/etc/quorate/keeper.json")),
  "/var/lib/quorate/keeper-state.json": (host) => stateFile(host.path(STATE_PATH)).load(),
  "/run/quorate/keeper.sock.proof": (host) => proofRecord(host.path(`${SOCKET_PATH}.proof`)).load(),
  "/run/quorate/boot-order.json": (host) => new BootFile(host).read(),
  "/run/quorate/lease.json": async (host, { bootId, lease }) => ({
    bootId,
    lease,
    ...(await new LeaseFile(host, "lab", lease.replace("lab/", "")).read(bootId)),
  }),
  "/var/lib/quorate/guests/lab.web1.json": async (host) => (await remembered(host, "lab"))[0],
  "/var/lib/quorate/takeover/lab.web1": (host) => readTakeOver(host, "lab", "web1"),
};

for (const commit of [RELEASED, FIRST]) {
  describe(`what ${commit} left`, () => {
    const { hosts, running } = fixtureOf(commit);
    const { "/etc/corosync/corosync.conf": conf = "", ...files } = hosts.n2.files;

    it("corosync.conf is one that an agent allows", () => {
      assert.match(conf, /nodelist/);
      requireAllowedConf(conf);
    });

    for (const [path, text] of Object.entries(files)) {
      it(path, async () => {
        using host = new FakeHost();
        await host.writeFileAtomic(path, text, { mode: 0o600 });
        const stored = JSON.parse(text);
        assert.deepEqual(missingIn(await READERS[path]?.(host, stored), stored), []);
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
