/** What earlier releases stored, as record.ts has found it on a lab. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { KubeObject } from "../../lib/kube/index.ts";

export type StoredObject = KubeObject & { spec?: Record<string, unknown>; status?: Record<string, unknown> };

export interface StoredOnHost {
  /** Text by path. */
  files: Record<string, string>;
  /** The properties that are set on each ZFS dataset and snapshot, oldest snapshot first. */
  datasets: Record<string, Record<string, string>>;
  /** The snapshot of each ZFS clone. Recorded since 0.2.0. */
  origins?: Record<string, string>;
  /** The subvolumes below /srv/btrfs. Recorded since 0.2.0. */
  subvolumes?: string[];
}

export interface Moment {
  objects: StoredObject[];
  hosts: Record<string, StoredOnHost>;
}

export interface Fixture {
  /** The objects while web1 ran on n1, with copies on n2 and n3. Those of a second site are in the namespace west. */
  running: StoredObject[];
  /** The objects after n1 was cut off and web1 had started on another host. */
  recovered: StoredObject[];
  /** n1 before it was cut off, the others after the failover. */
  hosts: Record<string, StoredOnHost>;
  /** What `kubectl quorate ARGUMENTS -o json` printed after the failover. */
  reports: Record<string, unknown>;
  /** n1 is back, and has recovery points of web1. Recorded since 0.3.0. */
  returned?: Moment;
  /** A pair of hosts on another lab, where an etcd restore has forked the history of web1. Recorded since 0.3.0. */
  fork?: {
    /** web1 has run on n2, and then on n1. The objects and n1 know nothing of the run on n2, which is off. */
    diverged: Moment;
    /** n2 is back, and the run on n1 has a number above that on n2. */
    renumbered: Moment;
  };
}

export function fixturePath(commit: string): string {
  return join(import.meta.dirname, "fixtures", `${commit}.json`);
}

/** A restic repository with a backup of the machine `small` and one of the container `ct1`. */
export function repositoryPath(commit: string): string {
  return join(import.meta.dirname, "fixtures", `${commit}-backups`);
}

export function fixtureOf(commit: string): Fixture {
  return JSON.parse(readFileSync(fixturePath(commit), "utf8")) as Fixture;
}

/** Each record of a host in the fixture, by a name that suits a ZFS dataset. */
export function allHostsOf({ hosts, returned, fork }: Fixture): [string, StoredOnHost][] {
  const later = Object.entries({ ...(returned && { returned }), ...fork }).flatMap(([moment, { hosts }]) =>
    Object.entries(hosts).map(([name, host]): [string, StoredOnHost] => [`${name}-${moment}`, host]),
  );
  return [...Object.entries(hosts), ...later];
}

/**
 * The places where `actual` lacks something that `wanted` has. It may have more.
 * @param options.values false: only keys and types count
 */
export function missingIn(actual: unknown, wanted: unknown, options = { values: true }, path = ""): string[] {
  if (wanted === undefined) return [];
  if (typeof wanted === "object" && wanted !== null && typeof actual === "object" && actual !== null) {
    const at = actual as Record<string, unknown>;
    return Object.entries(wanted).flatMap(([key, value]) => missingIn(at[key], value, options, `${path}.${key}`));
  }
  const isSame = options.values ? actual === wanted : typeof actual === typeof wanted;
  return isSame ? [] : [`${path} is ${JSON.stringify(actual)}, not ${JSON.stringify(wanted)}`];
}
