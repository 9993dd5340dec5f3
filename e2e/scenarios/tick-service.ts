import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { Lab } from "../lab/index.ts";

export const TICK = "tick.service";
const LOCK = "tick.lock";
const TWICE = "tick.twice";

/**
 * All hosts of a lab share one kernel, so they all see a lock on shared storage. A second instance leaves a mark.
 * Whoever has the lock writes the name of its host.
 */
const UNIT = `[Unit]
Description=holds a lock that no other host may hold
[Service]
ExecStart=/bin/sh -c 'exec 9>>/srv/shared/${LOCK}; flock -n 9 || { touch /srv/shared/${TWICE}; exit 1; }; echo %H >/srv/shared/${LOCK}; exec sleep infinity'
`;

/** Gives each host the unit of a service that may run on one of them at a time. Does not start it. */
export async function writeTickService(lab: Lab): Promise<void> {
  await Promise.all(lab.hosts.map((host) => host.run("tee", [`/etc/systemd/system/${TICK}`], { input: UNIT })));
}

/** The name of the host on which the service was started last; undefined: on none. */
export function tickStartedOn(lab: Lab): string | undefined {
  const lock = join(lab.shared, LOCK);
  return (existsSync(lock) && readFileSync(lock, "utf8").trim()) || undefined;
}

/** Whether the service was ever started while it ran elsewhere. */
export function tickRanTwice(lab: Lab): boolean {
  return existsSync(join(lab.shared, TWICE));
}
