import assert from "node:assert/strict";
import { test } from "node:test";
import type { CorosyncStatus } from "../corosync/index.ts";
import { sampleConf } from "../corosync/testing/recorded.ts";
import { type HostFacts, hostChecks } from "./host-checks.ts";

const STOPPED: CorosyncStatus = { quorum: { state: "Stopped", message: "" } };
const sound: HostFacts = {
  corosync: STOPPED,
  version: "3.1.7",
  memberVersions: new Map([["n1", "3.1.9"]]),
  conf: undefined,
  isGivenUp: false,
  clusterName: "lab",
  addresses: ["10.6.0.4/24", "fd06::4/64"],
  links: [
    { number: 0, address: "10.6.0.4" },
    { number: 1, address: "fd06::4" },
  ],
  strayGuests: [],
};
const running = (clusterName: string): CorosyncStatus =>
  ({ ...STOPPED, quorum: { state: "Running" }, running: { clusterName } }) as CorosyncStatus;

/** What fails, as `name reason: message`. */
function failures(change: Partial<HostFacts>): string {
  return hostChecks({ ...sound, ...change })
    .filter(({ passed }) => !passed)
    .map(({ name, reason, message }) => `${name} ${reason}: ${message}`)
    .join();
}

test("a host that has corosync and nothing else passes", () => {
  assert.equal(failures({}), "");
  assert.equal(hostChecks(sound).length, 4);
});

test("corosync must be there, new enough, and of the members' major version", () => {
  const of = (version: string | undefined) => failures({ version });
  const missing: CorosyncStatus = { quorum: { state: "NotInstalled", message: "" } };
  assert.match(failures({ corosync: missing }), /^CorosyncVersion NotInstalled: .*install version 3\.1 or later/);
  assert.match(of(undefined), /^CorosyncVersion Unknown/);
  assert.match(of("3.0.4"), /^CorosyncVersion TooOld: this host has corosync 3\.0\.4/);
  assert.match(of("2.4.5"), /^CorosyncVersion TooOld/);
  assert.match(of("4.0.0"), /^CorosyncVersion OtherMajorVersion: .* 4\.0\.0, and n1 has 3\.1\.9/);
  assert.equal(of("3.10.0"), "");
});

test("a configuration of another cluster is left alone until a user abandons it, and so is a corosync that runs", () => {
  const conf = "totem {\n  version: 2\n  cluster_name: storage\n}\n";
  assert.match(
    failures({ conf }),
    /^ForeignCluster Configured: .* for another cluster \(cluster "storage", .*\), .* join "lab"; .*adopt --host/,
  );
  assert.equal(failures({ conf, isGivenUp: true }), "");
  assert.match(
    failures({ conf: "totem {\n  token: 2000\n}\n" }),
    /^ForeignCluster Configured: .*\(a cluster without a name,/,
  );
  assert.match(failures({ conf, corosync: running("storage") }), /^ForeignCluster Running: .* "storage"/);
  assert.match(
    failures({ conf, corosync: running("storage"), isGivenUp: true }),
    /^ForeignCluster Running: .*; run systemctl/,
  );
  assert.match(failures({ corosync: running("lab") }), /^ForeignCluster Running/, "it was taken out, and runs on");
  assert.equal(failures({ conf: conf.replace("storage", "lab") }), "", "left from an earlier membership");
  assert.equal(failures({ conf: "" }), "");
  const own = sampleConf(3).replace(/cluster_name: \S+/, "cluster_name: other");
  assert.match(
    failures({ conf: own, isGivenUp: true }),
    /^ForeignCluster Configured: .* "other", .*; delete its ClusterNode there/,
  );
  assert.equal(failures({ conf: own.slice(0, -20) }), "", "damaged");
});

test("guests that run here and belong elsewhere", () => {
  assert.match(
    failures({ strayGuests: ["other.web1", "db.service"] }),
    /^NoGuests GuestsRun: .*: other\.web1, db\.service;/,
  );
});

test("an address of a link that the host does not have", () => {
  assert.match(
    failures({ addresses: ["10.6.0.4/24"] }),
    /^Addresses Missing: no interface of this host has fd06::4 \(link 1\)/,
  );
});
