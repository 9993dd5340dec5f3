import { findCondition, isSelected } from "../../crds/index.ts";
import { gauge, type KubeObject } from "../../kube/index.ts";
import { dueAfter } from "../replication/index.ts";
import type { ClusterCaches } from "../runtime/index.ts";
import { hasData } from "./backups.ts";
import { timeOf } from "./world.ts";

/** Those of this process while it leads. */
const shown = new Set<ClusterCaches>();

/** Shows backups as metrics, until the returned function is called. */
export function showBackups(caches: ClusterCaches): () => void {
  shown.add(caches);
  return () => shown.delete(caches);
}

type Sample = readonly [labels: Record<string, string>, value: number];

function collect(samples: (caches: ClusterCaches) => Sample[]) {
  return (g: { reset(): void; set(labels: Record<string, string>, value: number): void }) => {
    g.reset();
    for (const [labels, value] of [...shown].flatMap(samples)) if (Number.isFinite(value)) g.set(labels, value);
  };
}

const created = ({ metadata }: KubeObject) => Date.parse(metadata.creationTimestamp ?? "");

/** Each guest of each policy, with the time of its last good backup. */
function scheduled(caches: ClusterCaches) {
  return caches.backupPolicies.list().flatMap((policy) => {
    const { namespace = "", name } = policy.metadata;
    const good = caches.backups
      .list(namespace)
      .filter(({ spec, status }) => spec.policyName === name && status?.phase === "Completed");
    const byGuest = Map.groupBy(good, ({ spec }) => spec.guestName);
    const guests = caches.guests
      .list(namespace)
      .filter((guest) => isSelected(policy.spec.guestSelector, guest) && hasData(guest));
    return guests.map((guest) => {
      const lastMs = Math.max(...(byGuest.get(guest.metadata.name) ?? []).map(timeOf));
      return { labels: { namespace, policy: name, guest: guest.metadata.name }, policy, guest, lastMs };
    });
  });
}

function stores(value: (store: ReturnType<ClusterCaches["backupStores"]["list"]>[number]) => number) {
  return collect((caches) =>
    caches.backupStores
      .list()
      .map((store) => [{ namespace: store.metadata.namespace ?? "", store: store.metadata.name }, value(store)]),
  );
}

gauge(
  "quorate_backup_last_success_timestamp_seconds",
  "Time of the data in the last good backup of each guest of a BackupPolicy.",
  ["namespace", "policy", "guest"],
  collect((caches) => scheduled(caches).map(({ labels, lastMs }) => [labels, lastMs / 1000])),
);
gauge(
  "quorate_backup_due_timestamp_seconds",
  "When the schedule fires first after the last good backup. In the past: that backup is missing.",
  ["namespace", "policy", "guest"],
  collect((caches) =>
    scheduled(caches).flatMap(({ labels, policy, guest, lastMs }): Sample[] => {
      const sinceMs = Number.isFinite(lastMs) ? lastMs : Math.max(created(policy), created(guest));
      const due = dueAfter(policy.spec, sinceMs);
      return policy.spec.suspend ? [] : [[labels, ("dueMs" in due ? due.dueMs : sinceMs) / 1000]];
    }),
  ),
);
gauge(
  "quorate_backup_unselected_guests",
  "Guests with disks that no BackupPolicy selects, in clusters that have a BackupStore.",
  ["namespace"],
  collect((caches) =>
    [...new Set(caches.backupStores.list().map(({ metadata }) => metadata.namespace ?? ""))].map((namespace) => {
      const policies = caches.backupPolicies.list(namespace);
      const guests = caches.guests.list(namespace).filter((guest) => isSelected({}, guest) && hasData(guest));
      return [
        { namespace },
        guests.filter((guest) => !policies.some(({ spec }) => isSelected(spec.guestSelector, guest))).length,
      ];
    }),
  ),
);
gauge(
  "quorate_backup_store_ready",
  "1 if the repository can be opened and its last verification found no errors.",
  ["namespace", "store"],
  stores((store) =>
    Number(findCondition(store, "Ready")?.status === "True" && findCondition(store, "Verified")?.status !== "False"),
  ),
);
gauge(
  "quorate_backup_store_last_verification_timestamp_seconds",
  "When a verification of the repository last passed.",
  ["namespace", "store"],
  stores(({ status }) => Date.parse(status?.lastVerificationTime ?? "") / 1000),
);
gauge(
  "quorate_backup_store_verification_due_timestamp_seconds",
  "When the next verification of the repository is due.",
  ["namespace", "store"],
  stores((store) => (Date.parse(store.status?.nextVerificationTime ?? "") || created(store)) / 1000),
);
