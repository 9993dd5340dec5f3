/** The guests of a scenario that have local disks, and the objects that replicate them. */
import type { VolumeId } from "../../agent/storage/drivers/index.ts";
import type { ClusterStorage, GuestVolume, ReplicationJobSpec, ReplicationPolicySpec } from "../../crds/index.ts";
import type { KubeObject, ResourceType } from "../../lib/kube/index.ts";
import type { Scenario, ScenarioJob, ScenarioService } from "../scenario.ts";
import { STORAGE } from "./pool.ts";

export const STORAGES: ClusterStorage[] = [{ name: STORAGE, type: "ZFS", dataset: STORAGE, shared: false }];

/** Extra storages for scenarios with storage moves. A move to "fast" keeps snapshots; a move to "zvols" loses them. */
const FURTHER_STORAGES: ClusterStorage[] = [
  { name: "fast", type: "ZFS", dataset: "fast", shared: false },
  { name: "zvols", type: "ZFS", dataset: "zvols", shared: false, volumeFormat: "Block" },
];

export function storagesOf({ cluster }: Scenario): ClusterStorage[] {
  return cluster.movesVolumes ? [...STORAGES, ...FURTHER_STORAGES] : STORAGES;
}

/** The label by which a scenario's ReplicationPolicy selects its one guest. Its value is the guest's name. */
export const POLICY_LABEL = "policy";

export function hasDisks({ services }: Scenario): boolean {
  return Object.values(services).some(({ volumes }) => volumes > 0);
}

/** The vmid at the end of a guest's name, such as vm:100. */
export function vmidOf(id: string): number | undefined {
  const vmid = Number(/\d+$/.exec(id)?.[0]);
  return vmid >= 100 ? vmid : undefined;
}

export function volumeSpecs({ volumes }: ScenarioService): GuestVolume[] {
  return Array.from({ length: volumes }, (_, i) => volumeSpec(`disk${i + 1}`));
}

/** A simulated volume's spec. It is small, because a backup reads each MiB separately. */
export function volumeSpec(name: string): GuestVolume {
  return { name, storageName: STORAGE, size: "8Mi", replicate: true };
}

export function volumeIds(id: string, service: ScenarioService): VolumeId[] {
  return volumeSpecs(service).map(({ name }) => ({ vmid: vmidOf(id) ?? 0, volume: name }));
}

export function jobName(guest: string, target: string): string {
  return `${guest}.${target}`;
}

export function jobSpec(guestName: string, targetNodeName: string, job: ScenarioJob): ReplicationJobSpec {
  return { guestName, targetNodeName, ...settings(job), removalPolicy: "Delete" };
}

export function policySpec(guest: string, policy: ScenarioJob): ReplicationPolicySpec {
  return {
    guestSelector: { matchLabels: { [POLICY_LABEL]: guest } },
    targets: { count: policy.count ?? 1 },
    ...settings(policy),
    removalDelaySeconds: policy.removal_delay ?? 10,
    ...(policy.max_data_age !== undefined && { maxDataAgeSeconds: policy.max_data_age }),
  };
}

/** Applies the CRD's defaults to a ReplicationJob, as an API server would. Promotions create jobs that need them. */
export function withDefaults({ kind }: ResourceType, object: KubeObject): KubeObject {
  if (kind !== "ReplicationJob") return object;
  return { ...object, spec: { ...jobSpec("", "", {}), ...(object as { spec?: object }).spec } } as KubeObject;
}

function settings({ schedule = "*/15", interval, synchronous }: ScenarioJob) {
  return {
    schedule,
    ...(interval !== undefined && { intervalSeconds: interval }),
    ...(synchronous && { mode: "Synchronous" as const, onTargetFailure: synchronous }),
    timeZone: "UTC",
    suspend: false,
    transfer: { compression: "Auto" as const },
    retention: { source: { last: 0 }, target: { last: 0 } },
  };
}
