import type { ChildProcess, StdioOptions } from "node:child_process";
import type { KeeperLine } from "../../keeper/index.ts";
import { QuorateError, type Reason, type ReasonHeard } from "../../lib/errors.ts";
import type { Pieces } from "./piece-types.ts";
import type { Echo, PortEnds, SharedPort } from "./shared-port.ts";
import type { SystemdBus } from "./systemd-bus.ts";

/**
 * The host that this agent serves. The agent runs as a systemd unit or in a privileged pod. Only this interface knows
 * which. All paths are absolute paths of the host.
 */
export interface Host {
  /**
   * Runs a command of the host to its end: no shell, no inherited environment (PATH, LC_ALL=C and HOME only), its own
   * process group. At the time-out, and when the signal aborts, the whole group is terminated, then killed; the promise
   * rejects at most three seconds later even if the kernel cannot end the process.
   * @throws CommandError
   */
  run(command: string, args: readonly string[], options: RunOptions): Promise<RunResult>;
  /**
   * Starts a command of the host for work on streams. Descriptors in `stdio` are handed to it as they are, so bytes
   * need not pass through this process. The caller listens for `error` (the command does not exist) and ends the
   * process.
   */
  spawn(command: string, args: readonly string[], options: SpawnOptions): ChildProcess;
  /**
   * The path by which this process reaches a file or unix socket of the host. Symbolic links are followed inside the
   * host.
   */
  path(hostPath: string): string;
  /**
   * Replaces a file of the host so that after a crash it holds the old or the new content, never a mixture or nothing.
   * `backup` keeps the replaced content under that path, just as safely. Missing parent folders are made (0755).
   */
  writeFileAtomic(hostPath: string, data: string | Uint8Array, options: WriteOptions): Promise<void>;
  /** The content, or undefined when there is no such file. @throws QuorateError FileTooLarge (default limit 16 MiB). */
  readFile(hostPath: string, options?: { maxBytes?: number }): Promise<Buffer | undefined>;
  /** Removes a file; one that is not there is no error. */
  removeFile(hostPath: string): Promise<void>;
  /**
   * The host's systemd, over its socket, without starting a program. Absent where systemd is simulated. `systemctl`
   * answers what this cannot.
   */
  readonly systemd?: SystemdBus | undefined;
  readonly folders: Folders;
  /** Its addresses and capacity, where they are not those of this machine. */
  readonly hardware?: Hardware | undefined;
  /** Uses a UDP port of the host beside its holder. @throws QuorateError PortNotOpened */
  openPort(ends: PortEnds): SharedPort;
  /**
   * Pings another host from an address of this one. Absent where the network is simulated.
   * @throws QuorateError PortNotOpened
   */
  readonly openEcho?: ((ends: Omit<PortEnds, "port">) => Echo) | undefined;
  /** The host's keeper, if it is not reached over a socket. */
  readonly keeper?: KeeperLine | undefined;
  /** How backups read and write disks, where these are not files of this machine. */
  readonly pieces?: Pieces | undefined;
  /** Differs after every reset of the host, for a host that is a container too (where the kernel's boot id stays). */
  bootId(): Promise<string>;
}

/** Folders and symbolic links of a host. */
export interface Folders {
  /** The names in a folder; none if there is no such folder. */
  list(folder: string): Promise<string[]>;
  /** Makes the folder and its parents with these permission bits. A folder that exists stays as it is. */
  make(folder: string, mode: number): Promise<void>;
  /**
   * Removes a file, a folder with its content, or a link, never the link's target. It is no error if nothing is there.
   */
  remove(path: string): Promise<void>;
  /** @param own a folder as this process reaches it, which need not be on the host */
  copyIn(own: string, folder: string): Promise<void>;
  /** Renames a link itself, never its target. */
  rename(from: string, to: string): Promise<void>;
  /** Whether there is a file, folder or device. Follows a link. */
  isThere(path: string): Promise<boolean>;
  /** When a file or its attributes last changed, in milliseconds. Undefined if there is none. Follows a link. */
  changedAt(path: string): Promise<number | undefined>;
  /** Undefined if there is no symbolic link. */
  linkTarget(path: string): Promise<string | undefined>;
  /** Makes a symbolic link. @returns false if there is something already */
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
  /** Given on standard input, which is empty otherwise. The way for secrets: arguments can be read by others. */
  input?: string | Uint8Array;
  signal?: AbortSignal;
  env?: Readonly<Record<string, string>>;
  /** Exit codes that count as success. Default: 0 only. */
  exitCodes?: readonly number[];
  /** Of standard output and of standard error, each. Default 8 Mi characters; more ends the command. */
  maxOutput?: number;
  /** Gets both outputs as they arrive, to follow progress. The result then has only their ends. */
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
  /** The file is on a file system in memory (/run). So no write to a disk is waited for. */
  untilReset?: boolean;
}

/** A command failed. Reasons: CommandNotFound, CommandFailed, CommandTimeout, CommandAborted, CommandOutputTooLarge. */
export class CommandError extends QuorateError {
  /** Absent when the command never ran or was ended by a signal. */
  readonly exitCode: number | undefined;
  readonly stdout: string;
  readonly stderr: string;

  constructor(
    reason: Reason | ReasonHeard,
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
