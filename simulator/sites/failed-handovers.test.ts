/** Planned promotions that are abandoned, or lose a host permanently. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { findCondition, GUESTS, HA_RESOURCES, MIRRORS, PROMOTIONS } from "../../crds/index.ts";
import { edit, outcomeOf } from "./testing/admin.ts";
import { GUEST, TwoSites } from "./testing/two-sites.ts";

/** Hands the guest over to `to`, and takes the power of that host when a site reaches the phase. */
async function loseHost(sites, to, phase, site) {
  sites.onPhase = (_, reached) => reached === phase && sites.time.after(0, () => site.powerOff(site.nodes.slice(0, 1)));
  const promotion = sites.promote(to);
  await sites.run(90);
  sites.onPhase = () => undefined;
  assert.deepEqual([sites.runsAt, promotion().status.phase], ["", "Running"]);
  await to.admin.delete(PROMOTIONS, promotion().metadata);
}

it("an unplanned promotion ends a handover whose old host is lost after the last run", async () => {
  using sites = await TwoSites.mirrored({ hosts: 3 });
  await loseHost(sites, sites.b, "Releasing", sites.a);
  assert.equal(await outcomeOf(sites, sites.promote(sites.b, "Unplanned")), "Completed");
  assert.deepEqual([sites.starts.at(-1), sites.violations], [{ node: "b1", hasAll: true }, []]);
});

it("a guest that returns from a failed handover keeps its definition, not that of its earlier stay at the peer", async () => {
  using sites = await TwoSites.mirrored({ hosts: 3 });
  assert.equal(await outcomeOf(sites, sites.promote(sites.b)), "Completed");
  await edit(sites.b, GUESTS, GUEST, { spec: { startOrder: 7 } });
  await sites.run(15);
  await loseHost(sites, sites.a, "Releasing", sites.a);
  assert.equal(await outcomeOf(sites, sites.promote(sites.b, "Unplanned")), "Completed");
  assert.deepEqual([sites.runsAt, sites.b.api.all(GUESTS)[0].spec.startOrder, sites.violations], ["b", 7, []]);
});

it("an abandoned handover begins again without a scheduled run", async () => {
  using sites = await TwoSites.mirrored();
  await edit(sites.a, MIRRORS, sites.a.api.all(MIRRORS)[0].metadata.name, { spec: { suspend: true } });
  const phases = [];
  sites.onPhase = (site, phase) => {
    if (site !== sites.a) return;
    phases.push(phase);
    sites.disks.setPool("b1", phases.length === 2 ? "Full" : "Available");
  };
  assert.equal(await outcomeOf(sites, sites.promote(sites.b), 300), "Completed");
  assert.deepEqual([phases.slice(0, 4), sites.violations], [["Stopping", "Sending", "Active", "Stopping"], []]);
});

it("a planned promotion fails if the primary has lost the disks, and an unplanned one starts the copy", async () => {
  using sites = await TwoSites.mirrored();
  sites.disks.setPool("a1", "Missing");
  await sites.run(5);
  for (const { name } of sites.a.nodes) sites.disks.setPool(name, "Available", { isEmpty: true });
  assert.equal(await outcomeOf(sites, sites.promote(sites.b)), "PeerNotReady");
  assert.equal(await outcomeOf(sites, sites.promote(sites.b, "Unplanned")), "Completed");
  assert.deepEqual([sites.runsAt, sites.violations], ["b", []]);
});

it("the later one of two opposite promotions gets the guest", async () => {
  using sites = await TwoSites.mirrored();
  const promotions = [sites.promote(sites.b)];
  sites.onPhase = (_, phase) =>
    phase === "Sending" && sites.time.after(0, () => (promotions[1] ??= sites.promote(sites.a)));
  assert.equal(await outcomeOf(sites, promotions[0], 30), "PeerIsUp");
  assert.equal(await outcomeOf(sites, promotions[1]), "Completed");
  assert.deepEqual([sites.starts.at(-1), sites.violations], [{ node: "a1", hasAll: true }, []]);
});

for (const run_strategy of [undefined, "Always", "Manual"])
  it(`a guest that does not stop fails its promotion, and remains mirrored (${run_strategy ?? "HA"})`, async () => {
    const failure_model = { start_failures: 0, move_failures: 0, cannot_stop: true };
    using sites = await TwoSites.mirrored({ service: { failure_model, ...(run_strategy && { run_strategy }) } });
    assert.equal(await outcomeOf(sites, sites.promote(sites.b)), "PeerNotReady");
    await sites.run(2);
    const { dataTime } = sites.b.record(GUEST).status;
    await sites.until("the next run", () => sites.b.record(GUEST).status.dataTime > dataTime);
    assert.deepEqual([sites.runsAt, sites.violations], ["a", []]);
  });

for (const run_strategy of [undefined, "Always", "Manual"])
  it(`a former primary that cannot stop its guest refuses a failback until a reboot (${run_strategy ?? "HA"})`, async () => {
    const failure_model = { start_failures: 0, move_failures: 0, cannot_stop: true };
    using sites = await TwoSites.mirrored({ service: { failure_model, ...(run_strategy && { run_strategy }) } });
    sites.link.isUp = false;
    assert.equal(await outcomeOf(sites, sites.promote(sites.b, "Unplanned")), "Completed");
    sites.link.isUp = true;
    await sites.until("the demotion", () => sites.a.record(GUEST).status.phase === "Demoting");
    assert.equal(await outcomeOf(sites, sites.promote(sites.a)), "NotStopped");
    assert.match(findCondition(sites.a.record(GUEST), "Ready").message, /may run twice; reboot a1/);
    sites.a.powerOff();
    sites.a.powerOn();
    await sites.until("the standby", () => sites.a.record(GUEST).status.phase === "Following");
    assert.equal(sites.runsAt, "b");
  });

it("a guest that left this site in Error starts when it is promoted back", async () => {
  const failure_model = { start_failures: 0, move_failures: 0, cannot_stop: false };
  using sites = await TwoSites.mirrored({ service: { failure_model, max_restart: 0, max_relocate: 0 } });
  failure_model.start_failures = 1;
  sites.guests.panic(GUEST, "a1");
  await sites.until("the error", () => sites.a.api.all(HA_RESOURCES)[0].status.state === "Error");
  failure_model.start_failures = 0;
  for (const site of [sites.b, sites.a]) assert.equal(await outcomeOf(sites, sites.promote(site)), "Completed");
  assert.deepEqual([sites.runsAt, sites.violations], ["a", []]);
});

it("an abandoned promotion can be completed after the former primary has lost its GuestMirror", async () => {
  const backups = [];
  using sites = await TwoSites.mirrored({ beforeMirror: async ({ a }) => backups.push(a.api.backup()) });
  const [{ metadata, spec }] = sites.a.api.all(MIRRORS);
  const promotion = sites.promote(sites.b);
  sites.onPhase = (_, phase) => phase === "Releasing" && sites.b.admin.delete(PROMOTIONS, promotion().metadata);
  await sites.until("the handover", () => sites.b.record(GUEST).status.phase === "Promoting");
  backups[0]();
  await sites.run(30);
  await sites.a.admin.create(MIRRORS, { metadata: { namespace: metadata.namespace, name: metadata.name }, spec });
  await sites.until("the definition's loss", () => sites.b.record(GUEST).status.peer.definition === undefined);
  assert.equal(await outcomeOf(sites, sites.promote(sites.b)), "Completed");
  assert.deepEqual([sites.starts.at(-1), sites.violations], [{ node: "b1", hasAll: true }, []]);
});

it("a planned promotion of several guests fails if the primary loses their disks while they catch up", async () => {
  using sites = await TwoSites.mirrored({ others: ["m101"] });
  sites.disks.transfers.slow.set("b1", 25_000);
  const promotion = sites.promote(sites.b);
  await sites.run(3);
  sites.disks.setPool("a1", "Missing");
  await sites.run(5);
  sites.disks.setPool("a1", "Available", { isEmpty: true });
  assert.equal(await outcomeOf(sites, promotion), "PeerNotReady");
});

it("an idle guest can be taken back from an unplanned promotion that did not start it", async () => {
  using sites = await TwoSites.mirrored();
  await sites.run(15);
  sites.disks.tick = () => {};
  await sites.run(45);
  sites.a.powerOff();
  await sites.run(40);
  const promotion = sites.promote(sites.b, "Unplanned");
  sites.onPhase = (_, phase) => phase === "Promoting" && sites.b.admin.delete(PROMOTIONS, promotion().metadata);
  await sites.until("b is promoted", () => sites.b.record(GUEST).status.phase === "Promoting");
  sites.onPhase = () => undefined;
  sites.a.powerOn();
  await sites.run(60);
  assert.deepEqual([await outcomeOf(sites, sites.promote(sites.a)), sites.violations], ["Completed", []]);
});
