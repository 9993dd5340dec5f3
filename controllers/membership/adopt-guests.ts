/**
 * Matches Guest objects with the guests that hosts report: where each one runs or has its disks, its vmid, and the uids that its disks name.
 * Pure.
 */
import { awaitsTemplate, type ClusterNode, type FoundDisk, type FoundGuest, type Guest } from "../../crds/index.ts";
import { adoptGuest, type GuestAdoption, type On } from "../guests/index.ts";

export interface GuestsInput {
  readonly nodes: readonly ClusterNode[];
  readonly guests: readonly Guest[];
  readonly alive: ReadonlySet<string>;
}

export type GuestsAdoption =
  | {
      readonly adopted: readonly GuestAdoption[];
      readonly usedVmids: readonly number[];
    }
  /** A single unclear guest stops the adoption. Bound to the node in its manifest, it could run twice or start from old data. */
  | { readonly problem: string };

export function adoptGuests({ nodes, guests, alive }: GuestsInput): GuestsAdoption {
  const hosts = nodes.filter(({ metadata }) => alive.has(metadata.name));
  const known = hosts.flatMap(({ metadata, status }): On<FoundGuest>[] =>
    (status?.found?.guests ?? []).map((what) => ({ node: metadata.name, what })),
  );
  const disks = hosts.flatMap(({ metadata, status }): On<FoundDisk>[] =>
    (status?.found?.disks ?? []).map((what) => ({ node: metadata.name, what })),
  );
  const adopted: GuestAdoption[] = [];
  for (const guest of guests) {
    const found = adoptGuest(guest, known, disks);
    if (typeof found === "string") return { problem: found };
    if (found !== undefined && awaitsTemplate(guest))
      return {
        problem: `Guest "${found.guest}" has not got the fields of its GuestTemplate yet; see its condition Ready`,
      };
    if (found !== undefined) adopted.push(found);
  }
  const twin = adopted.find((one) =>
    adopted.some((other) => other !== one && other.vmid !== undefined && other.vmid === one.vmid),
  );
  if (twin !== undefined)
    return { problem: `two Guests would have vmid ${twin.vmid}, "${twin.guest}" is one; delete the one that is wrong` };
  return {
    adopted,
    usedVmids: [...new Set(disks.map(({ what }) => what.vmid))].sort((a, b) => a - b),
  };
}
