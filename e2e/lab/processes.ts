import { QuorateError } from "../../lib/errors.ts";
import type { RunOptions, RunResult } from "./run.ts";

interface Host {
  readonly name: string;
  run(command: string, args: readonly string[], options?: RunOptions): Promise<RunResult>;
}

export type Signal = "STOP" | "CONT" | "KILL" | "TERM";

/**
 * Sends a signal to processes of a host: to all of a systemd unit when there is one of that name (with or without
 * ".service"), else to those whose program has exactly that name, or, written "/…/", whose command line matches.
 * Returns how they were found, for a message.
 *
 * @throws QuorateError `user` NoSuchProcess when there is none.
 */
export async function signalProcesses(host: Host, what: string, signal: Signal): Promise<string> {
  const pattern = /^\/(.+)\/$/.exec(what)?.[1];
  if (pattern !== undefined) return signalByName(host, ["--full", "--", pattern], what, signal);
  const unit = what.includes(".") ? what : `${what}.service`;
  if (await isRunningUnit(host, unit)) {
    await host.run("systemctl", ["kill", `--signal=SIG${signal}`, "--", unit]);
    return `unit ${unit}`;
  }
  return signalByName(host, ["--exact", "--", what], what, signal);
}

async function isRunningUnit(host: Host, unit: string): Promise<boolean> {
  const show = ["show", "--property=ActiveState", "--value", "--", unit];
  const { stdout } = await host.run("systemctl", show, { exitCodes: [0, 1] });
  return ["active", "activating", "deactivating", "reloading"].includes(stdout.trim());
}

async function signalByName(host: Host, match: readonly string[], what: string, signal: Signal): Promise<string> {
  const { exitCode } = await host.run("pkill", [`-${signal}`, ...match], { exitCodes: [0, 1] });
  if (exitCode === 0) return `processes ${what}`;
  throw new QuorateError("NoSuchProcess", `${host.name} runs no unit and no process "${what}"`);
}
