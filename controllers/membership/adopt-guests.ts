/**
 * When a new Cluster object takes over running hosts, matches its Guests with the guests and disks that the hosts
 * report, to recover each Guest's node, vmid and earlier uids. Pure.
 */
import {
  awaitsTemplate,
  type ClusterNode,
  type FoundDisk,
  type FoundGuest,
  findCondition,
  type Guest,
  type HAResource,
  hadDisks,
} from "../../crds/index.ts";
import { adoptGuest, type FoundOnNode, type GuestAdoption, withOwner } from "../guests/index.ts";

export interface GuestsInput {
  readonly nodes: readonly ClusterNode[];
  readonly guests: readonly Guest[];
  readonly resources: readonly HAResource[];
  readonly alive: ReadonlySet<string>;
}

export interface GuestsAdoption {
  readonly adopted: readonly GuestAdoption[];
  /** Guests that could not be matched with a host's disks, and stay unbound. Their condition Ready has the reason. */
  readonly unclear: readonly string[];
  /** Names of the guests found on the hosts whose disks carry a mirror epoch, and so belong to a mirror. */
  readonly mirrored: readonly string[];
  readonly usedVmids: readonly number[];
}

/**
 * Matches Guest objects with the guests and disks that already exist on the hosts.
 * @returns a problem only while a Guest still waits for its GuestTemplate to be applied
 */
export function adoptGuests({
  nodes,
  guests,
  resources,
  alive,
}: GuestsInput): GuestsAdoption | { readonly problem: string } {
  const hosts = nodes.filter(({ metadata }) => alive.has(metadata.name));
  const known = hosts.flatMap(({ metadata, status }): FoundOnNode<FoundGuest>[] =>
    (status?.found?.guests ?? []).map((what) => ({ node: metadata.name, what })),
  );
  const disks = hosts.flatMap(({ metadata, status }): FoundOnNode<FoundDisk>[] =>
    (status?.found?.disks ?? []).map((what) => ({ node: metadata.name, what })),
  );
  const missing = hosts.flatMap(({ metadata, status }): FoundOnNode<string>[] =>
    (status?.found?.missingStorages ?? []).map((what) => ({ node: metadata.name, what })),
  );
  const matched: GuestAdoption[] = [];
  const unclear: string[] = [];
  for (const guest of guests) {
    const { name } = guest.metadata;
    const found = adoptGuest(guest, known, disks, missing);
    if (found === undefined && hadDisks(guest) && (guest.spec.volumes ?? []).length > 0) unclear.push(name);
    if (found === undefined) continue;
    const isRemembered = known.some(({ what }) => what.name === name);
    if (awaitsTemplate(guest) && isRemembered && findCondition(guest, "Ready")?.reason !== "TemplateNotApplied")
      return { problem: `Guest "${name}" does not have the fields of its GuestTemplate yet; try again` };
    if (typeof found === "string" || awaitsTemplate(guest)) unclear.push(name);
    else matched.push(withOwner(found, known, disks, resources));
  }
  const byVmid = Map.groupBy(matched, ({ vmid }) => vmid);
  const isTwin = ({ vmid }: GuestAdoption) => vmid !== undefined && (byVmid.get(vmid)?.length ?? 0) > 1;
  const adopted = matched.filter((one) => !isTwin(one));
  const withEpoch = new Set(disks.flatMap(({ what }) => (what.mirrorEpoch === undefined ? [] : what.vmid)));
  return {
    adopted,
    unclear: [...unclear, ...matched.filter(isTwin).map(({ guest }) => guest)],
    mirrored: adopted.filter(({ vmid = 0 }) => withEpoch.has(vmid)).map(({ guest }) => guest),
    usedVmids: [...new Set(disks.map(({ what }) => what.vmid))].sort((a, b) => a - b),
  };
}
