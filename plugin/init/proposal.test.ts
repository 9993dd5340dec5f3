import assert from "node:assert/strict";
import { test } from "node:test";
import { objectsOf, propose } from "./proposal.ts";

const hosts = (of) =>
  new Map([1, 2, 3].map((n) => [`n${n}`, { findings: [], addresses: [`10.6.0.${n}/24`, `10.6.1.${n}/24`], ...of(n) }]));
const storages = (found, choices = {}) =>
  propose(
    hosts(() => found),
    choices,
  ).spec.storages;

test("the links are the networks in which each host has an address of its own", () => {
  const addresses = (n) => [`10.6.0.${n}/24`, "172.17.0.1/16", `10.244.${n}.1/24`, `fd00::${n}/64`];
  const { spec, notes } = propose(
    hosts((n) => ({ addresses: addresses(n), bridges: ["br0", "br-lan", "docker0", "br-0123456789ab"] })),
    {},
  );
  assert.deepEqual(spec.links, [{ network: "10.6.0.0/24" }]);
  assert.match(notes.join("\n"), /no redundancy.*bridges on all hosts: br0, br-lan$/s);
});

test("more than two networks need a choice", () => {
  const three = hosts((n) => ({ addresses: [0, 1, 2].map((net) => `10.6.${net}.${n}/24`) }));
  assert.throws(
    () => propose(three, {}),
    /10\.6\.0\.0\/24, 10\.6\.1\.0\/24, 10\.6\.2\.0\/24; choose two with --network/,
  );
  assert.throws(() => propose(three, { network: ["lan"] }), /--network "lan" is no network/);
  assert.deepEqual(propose(three, { network: ["10.6.2.0/24"] }).spec.links, [{ network: "10.6.2.0/24" }]);
});

test("a storage is a dataset for guests, or the only btrfs, that all hosts have", () => {
  const found = hosts((n) => ({ datasets: ["Fast_1", "Fast_1/guests", ...(n > 1 ? ["slow", "slow/guests"] : [])] }));
  assert.deepEqual(propose(found, {}).spec.storages, [{ name: "fast-1", type: "ZFS", dataset: "Fast_1/guests" }]);
  assert.deepEqual(storages({ btrfsMounts: ["/srv/trees"] }), [{ name: "trees", type: "Btrfs", path: "/srv/trees" }]);
  assert.deepEqual(
    storages({}, { dataset: ["tank/a", "tank/b"] }).map(({ name }) => name),
    ["tank", "tank-2"],
  );
});

test("a whole pool or the root file system is never chosen", () => {
  assert.throws(() => storages({ datasets: ["rpool", "tank"] }), /pools rpool, tank, .*zfs create .*--dataset/);
  assert.throws(() => storages({ btrfsMounts: ["/"] }), /btrfs at \/; name the folder for guests with --btrfs/);
});

test("fast failover is proposed where every host has a hardware watchdog that allows it", () => {
  const timings = (watchdogOf, choices = {}) => {
    const found = hosts((n) => ({ hardwareWatchdog: watchdogOf(n) }));
    const { tokenMilliseconds, ha } = propose(found, choices).spec;
    return [tokenMilliseconds, ha?.watchdogTimeoutSeconds];
  };
  const [fast, unset] = [
    [1000, 5],
    [undefined, undefined],
  ];
  const all = (n) => (n === 1 ? {} : { minTimeoutSeconds: 5 });
  const some = (n) => (n === 2 ? undefined : {});
  const slow = (n) => ({ minTimeoutSeconds: 2 * n });
  assert.deepEqual([timings(all), timings(some), timings(slow)], [fast, unset, unset]);
  assert.deepEqual([timings(all, { failover: "default" }), timings(some, { failover: "fast" })], [unset, fast]);
  assert.throws(() => timings(slow, { failover: "fast" }), /timeout of 5 s, .* at least 6 s/);
});

test("a host that holds a virtual address gets its fixed one, and two fixed ones are refused", () => {
  const specs = (extra: string) => {
    const found = hosts(() => ({}));
    found.get("n1").addresses.unshift(extra);
    return objectsOf("lab", found, propose(found, {})).nodes.map(({ spec }) => spec);
  };
  assert.deepEqual(specs("10.6.1.100/32"), [{ links: [{ number: 1, address: "10.6.1.1" }] }, undefined, undefined]);
  assert.throws(() => specs("10.6.1.100/24"), /n1 has 10.6.1.100 and 10.6.1.1 in 10.6.1.0.24; .*--network/);
});
