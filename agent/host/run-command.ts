import { type ChildProcess, spawn } from "node:child_process";
import { CommandError, type RunOptions, type RunResult, type SpawnOptions } from "./host.ts";

/** The arguments prepended to each command, e.g. `nsenter …`. Empty if the agent runs directly on the host. */
export type Prefix = readonly string[];

export const PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";
const TERMINATE_GRACE_MS = 2000;
const KILL_GRACE_MS = 1000;
/** How many event loop iterations a timeout is deferred, so that Node can notice a command that has already exited. */
const LAST_TURNS = 5;
const TAIL_CHARACTERS = 4096;

/** Runs a command to its end, without a shell. A timeout or abort kills its process group. @throws CommandError */
export async function runCommand(
  prefix: Prefix,
  command: string,
  args: readonly string[],
  options: RunOptions,
): Promise<RunResult> {
  const title = describe(command, args);
  const silent = { stdout: "", stderr: "" };
  if (options.signal?.aborted === true)
    throw new CommandError("CommandAborted", `${title}: not started, aborted before`, silent);
  const [file, ...rest] = [...prefix, command, ...args];
  let child: ChildProcess;
  try {
    child = spawn(file ?? command, rest, {
      cwd: "/",
      env: environment(options.env),
      // Use a new process group, so that termination also reaches the command's children.
      detached: true,
      stdio: [options.input === undefined ? "ignore" : "pipe", "pipe", "pipe"],
    });
  } catch (error) {
    throw new CommandError("CommandFailed", `${title}: not started: ${error}`, silent);
  }
  // Ignore EPIPE: a command may exit without reading its input.
  child.stdin?.on("error", () => {}).end(options.input);
  const output = { ...silent };
  const end = endAfter(child.pid, options);
  const result = await Promise.race([outcomeOf(child, output, options), end.overdue]);
  end.clear();
  const lastOutput = lastLines(output.stderr) || lastLines(output.stdout);
  if (end.cause() === "abort") throw new CommandError("CommandAborted", `${title}: aborted`, output);
  if (end.cause() === "timeout" || result === undefined) {
    throw new CommandError(
      "CommandTimeout",
      `${title}: no answer within ${options.timeoutMs} ms, ended${lastOutput && `; output: ${lastOutput}`}`,
      output,
    );
  }
  if (result.saidTooMuch) {
    endGroup(child.pid, "SIGKILL");
    throw new CommandError(
      "CommandOutputTooLarge",
      `${title}: more output than ${options.maxOutput ?? "8 Mi"} characters, ended`,
      output,
    );
  }
  // env and nsenter exit with 127 if they cannot find the command.
  if (result.error?.code === "ENOENT" || (prefix.length > 0 && result.exitCode === 127)) {
    throw new CommandError(
      "CommandNotFound",
      `${command}: no such command on this host; install it${lastOutput && ` (${lastOutput})`}`,
      output,
    );
  }
  if (result.exitCode === undefined || !(options.exitCodes ?? [0]).includes(result.exitCode)) {
    const how =
      result.exitCode !== undefined
        ? `exit code ${result.exitCode}`
        : (result.signal ?? result.error?.message ?? "not started");
    throw new CommandError("CommandFailed", `${title}: ${how}${lastOutput && `: ${lastOutput}`}`, {
      ...output,
      exitCode: result.exitCode,
    });
  }
  return { ...output, exitCode: result.exitCode };
}

interface Outcome {
  readonly exitCode?: number | undefined;
  readonly signal?: NodeJS.Signals | null;
  readonly error?: NodeJS.ErrnoException;
  readonly saidTooMuch?: true;
}

/**
 * Collects a child's stdout and stderr in `output`. The execa library is avoided: it doubles a command's CPU time, and
 * adds about 20 MB to the agent.
 */
function outcomeOf(
  child: ChildProcess,
  output: Omit<RunResult, "exitCode">,
  { maxOutput = 8 * 1024 * 1024, onOutput }: RunOptions,
): Promise<Outcome> {
  return new Promise((resolve) => {
    for (const name of ["stdout", "stderr"] as const)
      child[name]
        ?.setEncoding("utf8")
        .on("error", (error) => resolve({ error }))
        .on("data", (text: string) => {
          output[name] += text;
          onOutput?.(text);
          if (onOutput !== undefined) output[name] = output[name].slice(-TAIL_CHARACTERS);
          if (output[name].length <= maxOutput) return;
          child[name]?.destroy();
          resolve({ saidTooMuch: true });
        });
    child.on("error", (error) => resolve({ error }));
    child.on("close", (code, signal) => resolve({ exitCode: code ?? undefined, signal }));
  });
}

/** Starts a command for streaming. The caller must handle its `error` event, and end the process. */
export function spawnCommand(
  prefix: Prefix,
  command: string,
  args: readonly string[],
  options: SpawnOptions,
): ChildProcess {
  const [file, ...rest] = [...prefix, command, ...args];
  return spawn(file ?? command, rest, {
    cwd: "/",
    env: environment(options.env),
    stdio: options.stdio,
    ...(options.signal === undefined ? {} : { signal: options.signal }),
  });
}

/**
 * The environment of commands. The agent's own environment is not passed on: it holds tokens, and the output must not
 * depend on the locale.
 */
function environment(extra: Readonly<Record<string, string>> | undefined): Record<string, string> {
  return { PATH, LC_ALL: "C", HOME: "/root", ...extra };
}

/** Terminates the process group on timeout or abort. `overdue` resolves if it survives even SIGKILL. */
function endAfter(pid: number | undefined, options: RunOptions) {
  const timers: NodeJS.Timeout[] = [];
  let cause: "timeout" | "abort" | undefined;
  let giveUp: () => void = () => {};
  const overdue = new Promise<undefined>((resolve) => {
    giveUp = () => resolve(undefined);
  });
  const end = (why: "timeout" | "abort") => {
    if (cause !== undefined) return;
    cause = why;
    endGroup(pid, "SIGTERM");
    timers.push(setTimeout(() => endGroup(pid, "SIGKILL"), TERMINATE_GRACE_MS));
    timers.push(setTimeout(giveUp, TERMINATE_GRACE_MS + KILL_GRACE_MS));
  };
  const onAbort = () => end("abort");
  // Defer the timeout: after an event loop stall, its timer fires before Node notices that the command exited in time.
  let poll: NodeJS.Immediate | undefined;
  const timeOut = (turns: number) => {
    if (turns === 0) end("timeout");
    else poll = setImmediate(timeOut, turns - 1);
  };
  timers.push(setTimeout(timeOut, options.timeoutMs, LAST_TURNS));
  options.signal?.addEventListener("abort", onAbort, { once: true });
  return {
    overdue,
    cause: () => cause,
    clear: () => {
      clearImmediate(poll);
      for (const timer of timers) clearTimeout(timer);
      options.signal?.removeEventListener("abort", onAbort);
    },
  };
}

function endGroup(pid: number | undefined, signal: NodeJS.Signals): void {
  if (pid === undefined) return;
  try {
    process.kill(-pid, signal);
  } catch {
    // The process group has already exited.
  }
}

function describe(command: string, args: readonly string[]): string {
  const line = [command, ...args].join(" ");
  return line.length > 200 ? `${line.slice(0, 200)}…` : line;
}

function lastLines(text: string): string {
  // Keep only the last state of progress lines, which overwrite themselves with carriage returns.
  const lines = text.split("\n").map((line) => line.trim().split("\r").at(-1) ?? "");
  return lines
    .filter((line) => line !== "")
    .slice(-5)
    .join(" | ")
    .slice(-1000);
}
