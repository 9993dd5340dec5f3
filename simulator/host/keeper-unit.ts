import {
  type CmapEntries,
  CONFIG_PATH,
  CorosyncView,
  Keeper,
  type KeeperTransport,
  type LinkTraffic,
  POLL_MS,
  type Proof,
  parseConfig,
  type QuorumState,
  Refused,
  type Reply,
  type Request,
  resetWhenOverdue,
  STATE_PATH,
  type StoredState,
  UNIT_NAME,
  Vacancy,
} from "../../agent/keeper/index.ts";
import type { Logger } from "../../lib/log.ts";
import { Process } from "../process.ts";
import type { VirtualTime } from "../virtual-time.ts";
import type { Disk } from "./disk.ts";
import type { KernelWatchdog } from "./watchdog-device.ts";

export interface KeeperUnitParts {
  readonly time: VirtualTime;
  readonly disk: Disk;
  readonly device: KernelWatchdog;
  readonly log: Logger;
  /** The host's current boot: its time in virtual milliseconds, and its ID. */
  readonly boot: () => { readonly at: number; readonly id: string };
  /** Registers the keeper's process, so that it freezes with the host. */
  readonly register: (process: Process) => void;
  /** Queries corosync's quorum state. */
  readonly ask: () => Promise<QuorumState>;
  readonly traffic: () => LinkTraffic;
  readonly maps: () => CmapEntries;
  /**
   * Joins or leaves the corosync process group of hosts on which no agent has been active since boot.
   * @returns the node IDs of the group's members
   */
  readonly vacant: (isMember: boolean) => number[];
}

const UNIT_PATH = `/etc/systemd/system/${UNIT_NAME}`;
const OCCUPIED_PATH = "/run/quorate/keeper.sock.occupied";
const RESTART_MS = 200;

/** Runs the real keeper on a simulated host, and simulates systemd's handling of `quorate-keeper.service`. */
export class KeeperUnit {
  readonly #parts: KeeperUnitParts;
  #process: Process | undefined;
  #answer: ((request: Request) => Promise<Reply>) | undefined;
  #isStored = false;
  #isFrozen = false;
  #powerOffs = 0;
  /** The keeper's last evidence that it may pet the watchdog. It survives a keeper restart, but not a power loss. */
  #proof: Proof | undefined;

  constructor(parts: KeeperUnitParts) {
    this.#parts = parts;
  }

  get isActive(): boolean {
    return this.#process !== undefined;
  }

  /** Whether the keeper runs, and is neither frozen nor broken. */
  get isWell(): boolean {
    return this.isActive && !this.#isFrozen && !this.isBroken;
  }

  /** While set, every start of the keeper fails. */
  isBroken = false;
  starts = 0;

  /** Starts the keeper if it is configured and not running. */
  start(): void {
    const { disk, device, log, boot, ask, traffic, maps, time, register } = this.#parts;
    const text = disk.read(CONFIG_PATH);
    if (text === undefined || this.#process !== undefined || this.isBroken) return;
    this.starts += 1;
    const process = new Process(time, boot().at);
    const config = parseConfig(text.toString());
    const nowMs = () => process.elapsedMs();
    const timer = (ms: number, ring: () => void) => {
      const alarm = time.after(ms, () => process.deliver(ring));
      return () => time.cancel(alarm);
    };
    const corosync = new CorosyncView({
      library: { ask, traffic: async () => traffic() },
      timeoutMs: config.corosyncTimeoutMilliseconds,
      contactMaxAgeMs: config.contactMaxAgeMilliseconds,
      nowMs,
      timer,
    });
    const keeper = new Keeper({
      config,
      release: /"--release" "([^"]+)"/.exec(disk.read(UNIT_PATH)?.toString() ?? "")?.[1] ?? "unknown",
      bootId: boot().id,
      device: device.openedBy(process),
      store: this.#store(),
      state: {
        load: () => parsed<StoredState>(disk.read(STATE_PATH)),
        save: async (state) => disk.write(STATE_PATH, JSON.stringify(state)),
      },
      record: {
        load: () => this.#proof,
        save: (proof) => {
          this.#proof = proof;
        },
      },
      ask: corosync.ask,
      nowMs,
      wallTime: () => new Date(process.wallMs()).toISOString(),
      log,
    });
    this.#process = process;
    register(process);
    const vacancy = new Vacancy({
      group: async (isMember) => (process.isDead ? [] : this.#parts.vacant(isMember)),
      occupied: { load: () => disk.read(OCCUPIED_PATH) !== undefined, save: () => disk.write(OCCUPIED_PATH, "") },
      nowMs,
    });
    this.#answer = vacancy.serve(async ({ op, ...more }) => {
      if (op === "quorum") return corosync.freshReply();
      if (op !== "cmap") return keeper.handle({ op, ...more });
      if (corosync.reply.state !== "Running") throw new Refused("CorosyncSilent", corosync.reply.message ?? "");
      return { ok: true, ...maps() };
    });
    void this.#run(keeper, vacancy, process);
    void resetWhenOverdue({ keeper, sleep: (ms) => process.sleep(ms), reset: () => device.resetHost(), log });
  }

  /** Kills the keeper. systemd keeps the watchdog device open. */
  stop(): void {
    const process = this.#process;
    this.#process = undefined;
    this.#answer = undefined;
    this.#isFrozen = false;
    if (process === undefined) return;
    process.kill();
    this.#parts.vacant(false);
    this.#parts.device.release(process);
  }

  /** Kills the keeper, and restarts it after `afterMs` as systemd would. */
  crash(afterMs = RESTART_MS): void {
    this.stop();
    const powerOffs = this.#powerOffs;
    this.#parts.time.after(afterMs, () => {
      if (this.#powerOffs === powerOffs) this.start();
    });
  }

  setFrozen(frozen: boolean): void {
    if (this.#process === undefined || this.#isFrozen === frozen) return;
    this.#isFrozen = frozen;
    if (frozen) this.#process.freeze();
    else this.#process.thaw();
  }

  powerOff(): void {
    this.stop();
    this.#powerOffs += 1;
    this.#isStored = false;
    this.#proof = undefined;
  }

  /** A connection to the keeper for a process on this host. */
  lineFor(caller: Process): KeeperTransport {
    return (request, timeoutMs) => {
      if (caller.isDead) return new Promise(() => undefined);
      const reply = Promise.withResolvers<Reply>();
      const [process, answer] = [this.#process, this.#answer];
      if (process === undefined || answer === undefined) return Promise.reject("it does not run");
      const late = this.#parts.time.after(timeoutMs, () => caller.deliver(() => reply.reject("no reply")));
      process.deliver(() => {
        void answer(request)
          .catch(refusal)
          .then((response) => {
            this.#parts.time.cancel(late);
            caller.deliver(() => reply.resolve(response));
          });
      });
      return reply.promise;
    };
  }

  async #run(keeper: Keeper, vacancy: Vacancy, process: Process): Promise<void> {
    while (!process.isDead) {
      const began = process.elapsedMs();
      await keeper.tick();
      vacancy.poll(keeper.isArmed);
      await process.sleep(Math.max(50, began + POLL_MS - process.elapsedMs()));
    }
  }

  #store() {
    const { device } = this.#parts;
    return {
      available: true,
      inherited: this.#isStored ? 3 : undefined,
      hold: () => {
        this.#isStored = true;
        device.hold(this);
      },
      drop: () => {
        this.#isStored = false;
        device.release(this);
      },
      ready: () => undefined,
      alive: () => undefined,
    };
  }
}

function refusal(error: unknown): Reply {
  if (error instanceof Refused) return { ok: false, reason: error.reason, message: error.message };
  throw error;
}

function parsed<T>(text: Buffer | undefined): T | undefined {
  return text === undefined ? undefined : (JSON.parse(text.toString()) as T);
}
