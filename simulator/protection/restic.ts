/**
 * The program restic on a simulated host: the commands that the agent runs, with their output and exit codes. It takes
 * no locks.
 */
import type { ChildProcess } from "node:child_process";
import { EventEmitter } from "node:events";
import type { Disk } from "../host/disk.ts";
import type { Process } from "../process.ts";
import { PLACEHOLDER } from "./pieces.ts";
import type { Repository, StoredSnapshot } from "./repository.ts";

interface Parts {
  readonly node: string;
  readonly disk: Disk;
  readonly repository: Repository;
  /** The calling process. restic dies with it. */
  readonly caller: Process;
}

interface Call extends Parts {
  /** restic's working directory. */
  readonly folder: string;
  /** The positional arguments after restic's subcommand. */
  readonly operands: readonly string[];
  readonly option: (name: string) => string | undefined;
  readonly signal: AbortSignal;
}

const COMMAND_MS = 200;
const CONNECT_MS = 10_000;
/** How long restic retries when the repository becomes unreachable during a transfer. */
const RETRY_MS = 900_000;
const POLL_MS = 500;
const TERMINATED = 130;

class Exit extends Error {
  readonly code: number;

  constructor(code: number, message: string) {
    super(message);
    this.code = code;
  }
}

/** The simulated restic commands. Each returns its output, as text or as a value to print as JSON. */
const COMMANDS: Readonly<Record<string, (call: Call) => unknown>> = {
  init: ({ repository }) => {
    repository.id ??= repository.nextId();
    return { id: repository.id };
  },
  cat: ({ repository }) => ({ id: repository.id }),
  snapshots: ({ repository, option }) =>
    [...repository.snapshots.values()]
      .map(({ listed }) => listed)
      .filter(({ hostname }) => hostname === (option("host") ?? hostname)),
  dump: ({ repository, operands: [id = "", file = ""] }) => String(stored(repository, id).files.get(file.slice(1))),
  forget: ({ repository, operands }) => {
    for (const id of operands) repository.snapshots.delete(id);
  },
  backup,
  restore,
  list: () => undefined,
  unlock: () => undefined,
  prune: () => undefined,
  check: () => ({ message_type: "summary", num_errors: 0 }),
};

/** Starts a simulated restic process. @param args restic's command line, preceded by that of its sandbox wrappers */
export function spawnRestic(args: readonly string[], parts: Parts): ChildProcess {
  const [command = "", ...rest] = args.slice(args.findIndex((arg) => arg.endsWith("/restic")) + 1);
  const work = COMMANDS[command];
  if (work === undefined) throw new Error(`a simulated host cannot run ${args.join(" ")}`);
  const killed = new AbortController();
  const call: Call = {
    ...parts,
    folder: args[args.indexOf("-C") + 1] ?? "/",
    operands: rest.filter((arg) => !arg.startsWith("--")),
    option: (name) => rest.find((arg) => arg.startsWith(`--${name}=`))?.slice(name.length + 3),
    signal: killed.signal,
  };
  const [stdout, stderr] = [pipe(), pipe()];
  const child = Object.assign(new EventEmitter(), { stdout, stderr, kill: () => killed.abort() });
  connect(call, command)
    .then(() => work(call))
    .then(
      (output = "") => {
        stdout.emit("data", `${typeof output === "string" ? output : JSON.stringify(output)}\n`);
        child.emit("close", 0);
      },
      (error: Error) => {
        stderr.emit("data", `Fatal: ${error.message}\n`);
        child.emit("close", error instanceof Exit ? error.code : TERMINATED);
      },
    );
  return child as unknown as ChildProcess;
}

/** A stand-in for stdout or stderr. Unlike a real stream, it delivers synchronously. */
function pipe(): EventEmitter {
  return Object.assign(new EventEmitter(), { resume: () => undefined, pause: () => undefined });
}

async function connect({ caller, node, repository, signal }: Call, command: string): Promise<void> {
  const { isUp } = repository.linkOf(node);
  await caller.sleep(isUp ? COMMAND_MS : CONNECT_MS, signal);
  if (!isUp) throw new Exit(1, "connection refused");
  if (repository.id === undefined && command !== "init") throw new Exit(10, "repository does not exist");
}

async function transfer({ caller, node, repository, signal }: Call, volumes: number): Promise<void> {
  for (let [done, downMs] = [0, 0]; done < volumes;) {
    await caller.sleep(POLL_MS, signal);
    const { isUp, volumeMs } = repository.linkOf(node);
    if (isUp) done += POLL_MS / volumeMs;
    downMs = isUp ? 0 : downMs + POLL_MS;
    if (downMs >= RETRY_MS) throw new Exit(1, "connection refused");
  }
}

async function backup(call: Call): Promise<object> {
  const { disk, folder, option, repository } = call;
  const parentId = option("parent");
  const parent = parentId === undefined ? undefined : stored(repository, parentId);
  await transfer(call, disk.list(`${folder}/volumes`).length);
  const files = disk.below(folder);
  const reused = [...files].filter(([, data]) => data.toString() === PLACEHOLDER).map(([name]) => name);
  for (const name of reused) {
    const data = parent?.files.get(name);
    if (data === undefined) throw new Exit(3, `${name}: permission denied`);
    files.set(name, data);
  }
  const summary = { files_new: files.size - reused.length, files_unmodified: reused.length };
  const listed = {
    id: repository.nextId(),
    time: `${option("time")?.replace(" ", "T")}Z`,
    hostname: option("host") ?? "",
    tags: option("tag")?.split(","),
    summary,
  };
  repository.snapshots.set(listed.id, { listed, files });
  return { message_type: "summary", snapshot_id: listed.id, ...summary };
}

async function restore(call: Call): Promise<void> {
  const { disk, operands, option, repository } = call;
  const [id = "", folder = ""] = operands[0]?.split(":/") ?? [];
  await transfer(call, 1);
  for (const [name, data] of stored(repository, id).files)
    if (name.startsWith(`${folder}/`)) disk.write(`${option("target")}${name.slice(folder.length)}`, data);
}

function stored({ snapshots }: Repository, id: string): StoredSnapshot {
  const snapshot = snapshots.get(id);
  if (snapshot === undefined) throw new Exit(1, `no matching ID found for prefix "${id}"`);
  return snapshot;
}
