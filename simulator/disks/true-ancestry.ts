import type { Stamp } from "../../agent/storage/drivers/index.ts";
import { isContainedIn } from "../../crds/index.ts";
import type { Details } from "../exemption-causes.ts";
import type { Stage } from "../stage.ts";
import type { Writer } from "./disks.ts";
import type { Volume } from "./pool.ts";
import { type Content, includes, isTorn, numberOf } from "./records.ts";

interface Stamped {
  readonly node: string;
  readonly stamp: Stamp;
  readonly content: Content;
}

/** Finds two states of the guest's first volume, of which one counts as an ancestor although it has a write more. */
export function wrongAncestor({ volumes: [id] }: Writer, { disks, nodes }: Stage): Details | undefined {
  const states = [...nodes.keys()].flatMap((node) => statesOf(node, id && disks.at(node).find(id)));
  for (const a of states) {
    const b = states.find((other) => !hasWrites(other.content, a.content) && isContainedIn(a.stamp, other.stamp));
    if (b === undefined) continue;
    const [ancestor, descendant] = [a, b].map((one) => `${JSON.stringify(one.stamp)} on ${one.node}`);
    const isUnflushed = b.content === a.content?.previous && disks.sync.droppedOn.has(a.content);
    return { node: a.node, ancestor, descendant, isUnflushed };
  }
  return undefined;
}

function statesOf(node: string, volume: Volume | undefined): Stamped[] {
  if (volume === undefined) return [];
  const states = [...volume.snapshots.slice(-1), ...(volume.replicaOf === undefined ? [volume] : [])];
  return states.flatMap(({ stamp, content }) => (stamp?.ancestry && !isTorn(content) ? { node, stamp, content } : []));
}

/** A user's restore replaces writes on purpose, and continues the branch. */
function hasWrites(content: Content, other: Content): boolean {
  if (includes(content, other)) return true;
  for (let record = content; numberOf(record) > numberOf(other); record = record?.previous)
    if (record?.isRestore) return true;
  return false;
}
