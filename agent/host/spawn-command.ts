import { type ChildProcess, spawn } from "node:child_process";
import type { SpawnOptions } from "./host.ts";

/** The arguments prepended to each command, e.g. `nsenter …`. Empty if the agent runs directly on the host. */
export type Prefix = readonly string[];

export const PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

/**
 * Starts a command for streaming. The caller must handle its `error` event, and end the process. This does not use
 * execa, which discards output that is not read at once, as when the caller hands the pipe to another process.
 */
export function spawnCommand(
  prefix: Prefix,
  command: string,
  args: readonly string[],
  { env, stdio, signal }: SpawnOptions,
): ChildProcess {
  const [file = command, ...rest] = [...prefix, command, ...args];
  return spawn(file, rest, { cwd: "/", env: environment(env), stdio, signal });
}

/**
 * The environment of commands. The agent's own environment is not passed on: it holds tokens, and the output must not
 * depend on the locale.
 */
export function environment(extra: Readonly<Record<string, string>> | undefined): Record<string, string> {
  return { PATH, LC_ALL: "C", HOME: "/root", ...extra };
}
