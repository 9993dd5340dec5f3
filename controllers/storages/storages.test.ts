import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Cluster, ClusterStatus, ClusterStorage, Guest } from "../../crds/index.ts";
import type { ApplyWrite } from "../../lib/kube/write.ts";
import type { CacheSnapshot } from "../runtime/index.ts";
import { planStorages } from "./controller.ts";

const wallMs = Date.parse("2026-01-01T00:00:00Z");
const tank: ClusterStorage = { name: "tank", type: "ZFS", dataset: "tank/guests", shared: false };
const ADOPTED = { type: "Adopted", status: "True", reason: "InForce", message: "", lastTransitionTime: "" } as const;
const cluster = (storages: readonly ClusterStorage[], status: ClusterStatus = {}): Cluster =>
  ({
    metadata: { name: "lab", namespace: "lab", uid: "u", generation: 1 },
    spec: { storages },
    status: { ...status, conditions: [ADOPTED, ...(status.conditions ?? [])] },
  }) as unknown as Cluster;
const guest = (name: string, storage = "tank", status: object = { volumes: [{ name: "root" }] }): Guest =>
  ({
    metadata: { name, creationTimestamp: "2026-01-01T00:00:00Z" },
    spec: { volumes: [{ name: "root", storageName: storage, size: "1Gi" }] },
    status,
  }) as unknown as Guest;

/** What is written into the Cluster's status; undefined: nothing. */
function written(of: Cluster, guests: readonly Guest[]): ClusterStatus | undefined {
  const snapshot = { clusters: [of], config: undefined, guests } satisfies Partial<CacheSnapshot>;
  const plan = planStorages(snapshot, undefined, { wallMs });
  assert.ok("work" in plan);
  return plan.work.verb === "applyStatus"
    ? ((plan.work as ApplyWrite).object as unknown as { status: ClusterStatus }).status
    : undefined;
}

describe("a storage", () => {
  const used = { name: "tank", type: "ZFS", place: "tank/guests", guestNames: ["web1"] } as const;
  const inUse: ClusterStatus = { storages: [{ ...used, guestNames: ["web1"] }] };

  it("is recorded with its location when a guest has a disk on it", () => {
    assert.deepEqual(written(cluster([tank]), [guest("web1")]), { ...inUse, conditions: [] });
    assert.equal(written(cluster([tank], inUse), [guest("web1")]), undefined, "once");
  });

  it("can be corrected as long as no guest found a disk there", () => {
    assert.equal(written(cluster([tank]), [guest("web1", "tank", {})]), undefined);
    assert.equal(
      written(cluster([tank]), [guest("web1", "other")]),
      undefined,
      "nor is one noted that never was there",
    );
  });

  it("is free again when its last guest is gone", () => {
    assert.deepEqual(written(cluster([tank], inUse), []), { conditions: [] });
  });

  it("names three guests, so that the next ones change nothing", () => {
    const guests = ["a", "b", "c", "d"].map((name) => guest(name));
    assert.deepEqual(written(cluster([tank]), guests)?.storages?.[0]?.guestNames, ["a", "b", "c"]);
  });

  it("that was changed before its first volume was noted keeps its place, and the Cluster says so", () => {
    for (const storages of [[], [{ ...tank, dataset: "rpool/other" }]]) {
      const status = written(cluster(storages, inUse), [guest("web1")]);
      assert.deepEqual(status?.storages, inUse.storages);
      const [said] = status?.conditions ?? [];
      assert.equal(`${said?.type}=${said?.status} ${said?.reason}`, "StorageInUse=True StorageChanged");
      assert.match(said?.message ?? "", /"tank" \(type ZFS, tank\/guests; guests web1\)/);
    }
  });

  it("of a Cluster that has no hosts yet is not judged: a person may have to correct it", () => {
    const restored = { ...cluster([tank]), status: {} } as Cluster;
    assert.equal(written(restored, [guest("web1")]), undefined);
  });
});

it("both storages of a move are in use", () => {
  const moving = guest("web", "fast", { volumes: [{ name: "root", storageName: "tank" }] });
  const { storages = [] } = written(cluster([tank, { ...tank, name: "fast", dataset: "fast/g" }]), [moving]) ?? {};
  assert.deepEqual(
    storages.map(({ name }) => name),
    ["fast", "tank"],
  );
});
