/**
 * Topics that use the same emulated machine, kind of lab or storage are listed and reported as one. Each part keeps its
 * name, and is still the unit that runs, resumes and is selected by a change.
 */
import { TOPICS } from "./topics.ts";

interface MergedTopic {
  readonly about: string;
  readonly parts: readonly string[];
}

const withPrefix = (prefix: string): string[] => Object.keys(TOPICS).filter((name) => name.startsWith(`${prefix}-`));

export const MERGED: Readonly<Record<string, MergedTopic>> = {
  simulated: {
    about: "everything in virtual time",
    parts: ["simulator", "live-simulated", "sites-simulated", "adoption-simulated", "planted", "conformance"],
  },
  "on-zfs-fuse": { about: "ZFS in user space", parts: ["replication", "adoption", "file-systems", "mirrors"] },
  "on-btrfs": {
    about: "btrfs",
    parts: ["btrfs", "file-systems-btrfs", "backups-btrfs", "mirrors-btrfs", "snapshots-btrfs"],
  },
  zfs: { about: "ZFS in the kernel of emulated machines, with files", parts: withPrefix("zfs") },
  zvol: { about: "ZFS in the kernel of emulated machines, with zvols", parts: withPrefix("zvol") },
  "live-lab": { about: "three hosts with a guest that migrates live", parts: ["live", "live-faults"] },
  "ha-lab": {
    about: "three hosts with a guest on shared storage",
    parts: ["engine", "outages", "isolation", "cold-start"],
  },
};

/** The topics of that name: one, the parts of a merged topic, all, or those with that prefix. */
export function topicsNamed(word: string): readonly string[] {
  if (Object.hasOwn(TOPICS, word)) return [word];
  if (Object.hasOwn(MERGED, word)) return MERGED[word]?.parts ?? [];
  return word === "all" ? Object.keys(TOPICS) : withPrefix(word);
}

/** These topics by the names under which they are shown. A merged topic is shown only for all of its parts. */
export function byMergedName(names: readonly string[]): Map<string, string[]> {
  const whole = Object.entries(MERGED).filter(([, { parts }]) => parts.every((part) => names.includes(part)));
  return Map.groupBy(names, (name) => whole.find(([, { parts }]) => parts.includes(name))?.[0] ?? name);
}
