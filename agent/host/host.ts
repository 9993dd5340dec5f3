import type { ChildProcess, StdioOptions } from "node:child_process";
import { type ExternalReason, QuorateError, type Reason } from "../../lib/errors.ts";
import type { KeeperTransport } from "../keeper/index.ts";
import type { Pieces } from "./piece-types.ts";
import type { Echo, PortEnds, SharedPort } from "./shared-port.ts";

/**
 * Access to the host's commands and files. It hides whether the agent runs as a systemd unit or in a privileged pod.
 * All paths are absolute paths on the host.
 */
export interface Host {
  /**
   * Runs a command on the host without a shell, and waits for it to exit. The default environment has only PATH,
   * LC_ALL=C and HOME. A timeout or abort sends SIGTERM, then SIGKILL, to its process group. The promise then rejects
   * within three seconds, even if the process is stuck in the kernel.
   * @throws CommandError
   */
  run(command: string, args: readonly string[], options: RunOptions): Promise<RunResult>;
  /**
   * Spawns a command on the host, for streaming. It inherits the file descriptors in `stdio`, so data need not pass
   * through the agent. The caller must handle the `error` event (no such command), and end the child process.
   */
  spawn(command: string, args: readonly string[], options: SpawnOptions): ChildProcess;
  /** The path by which this process reaches a file or socket of the host. Symlinks resolve in the host's root. */
  path(hostPath: string): string;
  /**
   * Replaces a host file atomically and durably, creating missing parent folders with mode 0755. If `options.backup` is
   * set, the old content is saved at that path with the same guarantees.
   */
  writeFileAtomic(hostPath: string, data: string | Uint8Array, options: WriteOptions): Promise<void>;
  /** The content, or undefined when there is no such file. @throws QuorateError FileTooLarge (default limit 16 MiB). */
  readFile(hostPath: string, options?: { maxBytes?: number }): Promise<Buffer | undefined>;
  /** Removes a file; one that is not there is no error. */
  removeFile(hostPath: string): Promise<void>;
  readonly systemd: Systemd;
  readonly folders: Folders;
  /** Overrides the addresses and capacity of the machine that this process runs on, for simulated hosts. */
  readonly hardware?: Hardware | undefined;
  /**
   * Sends and receives network probes on a UDP port of the host, even while corosync has that port bound.
   * @throws QuorateError PortNotOpened
   */
  openPort(ends: PortEnds): SharedPort;
  /**
   * Pings another host from an address of this one. Absent where the network is simulated.
   * @throws QuorateError PortNotOpened
   */
  readonly openEcho?: ((ends: Omit<PortEnds, "port">) => Echo) | undefined;
  /** An in-process transport to the keeper, which replaces its socket in simulations. */
  readonly keeper?: KeeperTransport | undefined;
  /** Replaces the disk I/O of backups, for a host whose disks are simulated. */
  readonly pieces?: Pieces | undefined;
  /** Set if this process cannot open the files of the host, so that `path` is unusable. For tests through SSH. */
  readonly isRemote?: true;
  /** An id that changes with every boot, even if the host is a container, where the kernel's boot id does not. */
  bootId(): Promise<string>;
}

/** The frequent calls to the host's systemd, which start no program. Each throws if systemd does not answer. */
export interface Systemd {
  /** Reads each unit's properties atomically, formatted as by `systemctl show --timestamp=unix`. Omits lists. */
  show(units: readonly string[], properties: readonly string[]): Promise<ReadonlyMap<string, string>[]>;
  /**
   * Reads unit properties for frequent polling, caching them until systemd signals a change. For an inactive unit, it
   * returns only the name, the state and any job.
   * @param counters service properties that change without a signal, and so are never cached
   */
  watch(
    units: readonly string[],
    properties: readonly string[],
    counters?: readonly string[],
  ): Promise<ReadonlyMap<string, string>[]>;
  /** Starts a unit, and returns the job's result, such as `done`, `failed` or `timeout`. Throws if systemd refuses. */
  start(unit: string, timeoutMs: number): Promise<string>;
  /** Units that systemd has in memory, whatever their state. @param pattern as for `systemctl list-units --all` */
  list(pattern: string): Promise<{ readonly name: string; readonly active: string }[]>;
  /** `running`, `degraded`, `stopping`, … as `systemctl is-system-running`. */
  state(): Promise<string>;
}

/** Folders and symbolic links of a host. */
export interface Folders {
  /** The names in a folder; none if there is no such folder. */
  list(folder: string): Promise<string[]>;
  /** Makes the folder and its parents with these permission bits. A folder that exists stays as it is. */
  make(folder: string, mode: number): Promise<void>;
  /** Removes a file, a folder with its content, or a link, never its target. A missing path is not an error. */
  remove(path: string): Promise<void>;
  /** Copies a folder to the host. @param own the source, as a path in this process's own file system */
  copyIn(own: string, folder: string): Promise<void>;
  /** Renames a file, folder or symlink. A symlink is not followed. */
  rename(from: string, to: string): Promise<void>;
  /** Whether there is a file, folder or device. Follows a link. */
  isThere(path: string): Promise<boolean>;
  /** When a file or its attributes last changed, in milliseconds. Undefined if there is none. Follows a link. */
  changedAt(path: string): Promise<number | undefined>;
  /** Reads a symlink's target. Undefined if the path is not a symlink. */
  linkTarget(path: string): Promise<string | undefined>;
  /** Creates a symbolic link. @returns false if the path already exists */
  addLink(path: string, target: string): Promise<boolean>;
  /**
   * Makes a symbolic link, or replaces it in one step.
   * @param target relative to the folder of the link, or absolute
   */
  replaceLink(path: string, target: string): Promise<void>;
}

export interface Hardware {
  addresses(): { interface: string; address: string }[];
  capacity(): { cpu: number; memoryBytes: number };
}

export interface RunOptions {
  timeoutMs: number;
  /** Data for standard input, which is otherwise empty. Use it for secrets, since other users can read arguments. */
  input?: string | Uint8Array;
  signal?: AbortSignal;
  env?: Readonly<Record<string, string>>;
  /** Exit codes that count as success. Default: 0 only. */
  exitCodes?: readonly number[];
  /** Limit for each of stdout and stderr, by default 8 Mi characters. Exceeding it kills the command. */
  maxOutput?: number;
  /** Receives stdout and stderr as they arrive, for progress. The result then contains only their tails. */
  onOutput?: (text: string) => void;
}

export interface RunResult {
  stdout: string;
  stderr: string;
  exitCode: number;
}

export interface SpawnOptions {
  stdio: StdioOptions;
  env?: Readonly<Record<string, string>>;
  signal?: AbortSignal;
}

export interface WriteOptions {
  /** Permission bits, independent of the process's umask. */
  mode: number;
  backup?: string;
  /** If set, the write is not flushed to disk. Use it for files on a tmpfs (/run). */
  untilReset?: boolean;
}

/** A command failed. Reasons: CommandNotFound, CommandFailed, CommandTimeout, CommandAborted, CommandOutputTooLarge. */
export class CommandError extends QuorateError {
  /** Absent when the command never ran or was ended by a signal. */
  readonly exitCode: number | undefined;
  readonly stdout: string;
  readonly stderr: string;

  constructor(
    reason: Reason | ExternalReason,
    message: string,
    output: { exitCode?: number | undefined; stdout: string; stderr: string },
  ) {
    super(reason, message);
    this.name = "CommandError";
    this.exitCode = output.exitCode;
    this.stdout = output.stdout;
    this.stderr = output.stderr;
  }
}
