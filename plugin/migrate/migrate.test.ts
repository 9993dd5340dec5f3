import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Migration } from "../../crds/index.ts";
import { collected, moments } from "../testing/steps.ts";
import { cancelMigrations, createMigration, watchMigration } from "./migrate.ts";

describe("watching a migration", () => {
  const migration = (state?: string, succeeded?: object, more: object = {}): Migration =>
    ({
      metadata: { name: "web1-1", namespace: "lab" },
      spec: { guestName: "web1", targetNodeName: "n2" },
      status: state && { state, conditions: [{ type: "Succeeded", status: "Unknown", ...succeeded }], ...more },
    }) as Migration;

  it("prints each change once and ends when the guest is there", async () => {
    const waits = migration("Pending", { reason: "Waiting", message: 'Migration "a" of this guest runs first' });
    const progress = { bytes: 512, total: 1024, bytesPerSecond: 512, etaSeconds: 1 };
    const api = moments(
      migration(),
      waits,
      waits,
      migration("Running", {}, { progress }),
      migration("Succeeded", { status: "True" }, { downtimeMilliseconds: 2100 }),
    );
    const { lines, waiter } = collected();
    await watchMigration(api, migration(), waiter);
    assert.deepEqual(lines, [
      "web1: Pending",
      'web1: Pending: Migration "a" of this guest runs first',
      "web1: Running: 50 % (512 B of 1.0 KiB), 512 B/s, 1s left",
      "web1 migrated to n2 in 2s (downtime 2s)",
    ]);
  });

  it("keeps a line for each phase of a live migration, and ends with the downtime", async () => {
    const progress = { bytes: 512, total: 1024, bytesPerSecond: 512, etaSeconds: 1 };
    const phases = ["Disks", "Disks", "Memory"].map((phase, index) =>
      migration("Running", {}, { phase, progress: { ...progress, bytesPerSecond: 512 + index } }),
    );
    phases.unshift(
      migration("Running", {}, { phase: "Preparing", progress: { ...progress, bytes: 256, etaSeconds: 9e6 } }),
    );
    const done = migration("Succeeded", { status: "True" }, { downtimeMilliseconds: 41 });
    const { lines, waiter } = collected();
    await watchMigration(moments(...phases, done), migration(), waiter);
    assert.deepEqual(lines, [
      "web1: Preparing: 25 % (256 B of 1.0 KiB), 512 B/s",
      "web1: Disks: 50 % (512 B of 1.0 KiB), 512 B/s (disks and memory)",
      "~web1: Disks: 50 % (512 B of 1.0 KiB), 513 B/s (disks and memory)",
      "web1: Memory: 50 % (512 B of 1.0 KiB), 514 B/s (disks and memory)",
      "web1 migrated to n2 in 2s (downtime 41 ms)",
    ]);
  });

  it("reports once why the guest is restarted", async () => {
    const live = { type: "Live", status: "False", message: "n2 lacks the CPU feature avx2" };
    const at = (state: string, status: string) =>
      migration(state, {}, { conditions: [{ type: "Succeeded", status }, live] });
    const { lines, waiter } = collected();
    await watchMigration(moments(at("Running", "Unknown"), at("Succeeded", "True")), migration(), waiter);
    assert.deepEqual(lines, [
      "web1: not live: n2 lacks the CPU feature avx2",
      "web1: Running",
      "web1 migrated to n2 in 1s",
    ]);
  });

  it("is cancelled only before the handover", async () => {
    const deleted: string[] = [];
    const cancel = (...items: Migration[]) => {
      const api = {
        ...moments({}),
        list: async () => ({ items }),
        delete: async (_: unknown, key: { name: string }) => deleted.push(key.name),
      };
      return cancelMigrations(api as never, "lab", "web1");
    };
    assert.match(await cancel(migration("Succeeded")), /no Migration is pending or running/);
    await assert.rejects(cancel(migration("Running", {}, { phase: "HandedOver" })), { reason: "TooLateToCancel" });
    assert.deepEqual(deleted, []);
    assert.match(await cancel(migration("Running", {}, { phase: "Memory" })), /web1-1 cancelled/);
    assert.deepEqual(deleted, ["web1-1"]);
  });

  it("fails with the reason that the controllers give", async () => {
    const failed = { status: "False", reason: "TargetNotOnline", message: "n2 is in maintenance" };
    await assert.rejects(watchMigration(moments(migration("Failed", failed)), migration(), collected().waiter), {
      reason: "MigrationFailed",
      message: 'Migration "web1-1" failed after 0s: TargetNotOnline: n2 is in maintenance',
    });
  });

  it("ends when somebody deletes it", async () => {
    await assert.rejects(watchMigration(moments(undefined), migration(), collected().waiter), {
      reason: "MigrationDeleted",
    });
  });

  it("is refused for a guest that is about to leave the target, or waits for consent", async () => {
    const migrate = (target: string, status: object, items: Migration[] = [], more = {}) => {
      const objects = { Guest: { spec: {}, status: { nodeName: "n1" } }, ClusterNode: {}, HAResource: { status } };
      const api = { get: async ({ kind }) => objects[kind], list: async () => ({ items }), create: async () => "made" };
      return createMigration(api as never, { namespace: "lab", guest: "web1", target, relocate: false, ...more });
    };
    await assert.rejects(migrate("n1", {}, [migration()]), /"web1-1" moves it to n2; .* cancel-migration web1/);
    await assert.rejects(migrate("n1", { targetNodeName: "n3" }), /HA is moving it to n3/);
    assert.equal(await migrate("n1", {}, [migration("Failed")]), undefined);
    const conditions = [{ type: "Fresh", reason: "ConsentNeeded", message: "kubectl quorate consent web1" }];
    const waits = { state: "Recovery", conditions };
    for (const target of ["n1", "n2"]) await assert.rejects(migrate(target, waits), /failed over: .* consent web1/);
    assert.equal(await migrate("n2", waits, [], { acceptDataAgeMs: 60_000 }), "made");
  });

  it("is not begun for a guest that is there, or is unknown", async () => {
    const request = { namespace: "lab", guest: "web1", target: "n2", relocate: false };
    const api = (guest: object | undefined) => ({
      get: async (type: { kind: string }) => (type.kind === "Guest" ? guest : { spec: {} }) as never,
      list: async () => ({ items: [] }),
      create: async () => assert.fail("nothing should be created"),
    });
    assert.equal(await createMigration(api({ spec: {}, status: { nodeName: "n2" } }), request), undefined);
    await assert.rejects(createMigration(api(undefined), request), { reason: "GuestNotFound" });
  });
});

it("a node in place of the guest gets the right order as a hint", async () => {
  const client = { get: async ({ kind }, { name }) => ({ Guest: { web1: {} }, ClusterNode: { n2: {} } })[kind][name] };
  const migrate = (guest, target) => createMigration(client, { namespace: "lab", guest, target, relocate: false });
  await assert.rejects(migrate("n2", "web1"), /the guest comes first: kubectl quorate migrate web1 n2 -n lab/);
  await assert.rejects(migrate("n2", "web9"), /has no Guest "n2"/);
});
