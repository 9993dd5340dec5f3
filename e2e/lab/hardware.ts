import { QuorateError } from "../../lib/errors.ts";
import type { ProcessIdentity } from "../tools/index.ts";
import type { LabCgroups } from "./cgroups.ts";
import type { CommandPrefix } from "./run.ts";
import type { LabLayout } from "./state.ts";
import { waitFor } from "./wait.ts";
import type { WatchdogState } from "./watchdog.ts";

/** Identifies one host and the resources of its lab. */
export interface Slot {
  lab: string;
  host: string;
  /** The host's number, from 1, and the last octet of its addresses. */
  number: number;
  files: LabLayout;
  cgroups: LabCgroups;
  holder: ProcessIdentity;
  inside: CommandPrefix;
}

/** What differs between a container and a host with its own kernel. */
export interface Hardware {
  /** The limit for a boot or a shutdown. */
  readonly bootMs: number;
  /** Returns before the host has booted. */
  powerOn(): Promise<void>;
  /** Ends all processes of the host at one instant, and cancels a pending start after a reset. */
  powerOff(): Promise<void>;
  /** The command prefix that runs a program on the host. */
  attachCommand(): string[];
  /** The path, on this machine, of the host's root disk. */
  diskRoot(): string;
  /** The path, on this machine, of the root as the running host sees it. */
  liveRoot(): Promise<string>;
  watchdog(): WatchdogState;
}

/** @throws QuorateError HostOff */
export function requireOn({ cgroups, host }: Slot): void {
  if (cgroups.populated(host)) return;
  throw new QuorateError("HostOff", `${host} is off; run: quorate lab power ${host} on`);
}

/** The control group of the process that starts a host, and cleans up after it. */
export function monitorOf(host: string): string {
  return `${host}-monitor`;
}

/** A host cannot be started again before its monitor has ended. */
export async function monitorGone({ cgroups, host }: Slot): Promise<void> {
  await waitFor(() => !cgroups.populated(monitorOf(host)), 20_000, `the end of ${host}`, { intervalMs: 10 });
}
