import {
  conditionOf,
  type Finding,
  GUESTS,
  type Guest,
  type GuestVolume,
  placedVolumes,
  type VolumeSourceStatus,
  wasNeverUsed,
} from "../../../crds/index.ts";
import { rfc3339 } from "../../../lib/kube/index.ts";
import { writeStatusByUid } from "../../runtime/index.ts";
import type { SnapshotParts } from "./parts.ts";

type Parts = Pick<SnapshotParts, "client" | "clock" | "node" | "storages">;
export type State = Omit<VolumeSourceStatus, "name" | "nodeName">;

const NOT_FILLED = {
  state: "Failed",
  reason: "NotFilled",
  message:
    "the guest got it without a recorded fill; an agent of an earlier release creates it empty. Upgrade all agents and add a volume with another name, or remove its source to keep it as it is",
} as const;

/** Writes `status.volumeSources` and the VolumesFilled condition of one guest. Writes are serialized. */
export class SourcesStatus {
  /** The guest's volumes that have a `source`. */
  readonly volumes: readonly GuestVolume[];
  readonly #options: Parts;
  #guest: Guest;
  #entries: VolumeSourceStatus[];
  #writing: Promise<unknown> = Promise.resolve();

  constructor(options: Parts, guest: Guest) {
    this.#options = options;
    this.#guest = guest;
    this.volumes = placedVolumes(guest).filter(({ source }) => source !== undefined);
    this.#entries = this.volumes.flatMap(({ name, storageName }): VolumeSourceStatus[] => {
      const entry = statusOf(guest, name);
      if (!wasNeverUsed(guest, name))
        return [entry?.state === "Filled" ? entry : { name, nodeName: options.node, ...NOT_FILLED }];
      // A volume on shared storage that another node has filled from its `source` need not be filled again.
      const isShared = entry?.state === "Filled" && options.storages.of(storageName)?.shared === true;
      return [
        entry?.nodeName === options.node || isShared ? entry : { name, nodeName: options.node, state: "Filling" },
      ];
    });
  }

  set(name: string, state: State): Promise<void> {
    const entry = { name, nodeName: this.#options.node, ...state };
    this.#entries = this.#entries.map((each) => (each.name === name ? entry : each));
    return this.write();
  }

  write(): Promise<void> {
    const written = this.#writing.then(async () => {
      const { metadata, status = {} } = this.#guest;
      const now = rfc3339(this.#options.clock.wallMs());
      const filled = conditionOf(findingOf(this.#entries), status.conditions, metadata.generation, now);
      const current = {
        volumeSources: status.volumeSources,
        conditions: status.conditions?.filter(({ type }) => type === filled.type),
      };
      const next = { volumeSources: this.#entries, conditions: [filled] };
      this.#guest = await writeStatusByUid(this.#options, GUESTS, this.#guest, next, {
        manager: "/volume-sources",
        current,
      });
    });
    this.#writing = written.catch(() => {});
    return written;
  }
}

function findingOf(entries: readonly VolumeSourceStatus[]): Finding {
  const type = "VolumesFilled";
  const open = entries.find(({ state }) => state === "Failed") ?? entries.find(({ state }) => state === "Filling");
  if (open === undefined) return { type, status: "True", reason: "Filled", message: "no volume waits for its source" };
  const { name, reason = "Filling", message = "it is being filled" } = open;
  const subject =
    reason === NOT_FILLED.reason ? `volume "${name}" was not filled` : `the guest does not have volume "${name}" yet`;
  return { type, status: "False", reason, message: `${subject}: ${message}` };
}

export function statusOf(guest: Guest | undefined, volume: string): VolumeSourceStatus | undefined {
  return guest?.status?.volumeSources?.find(({ name }) => name === volume);
}
