import { classify, QuorateError } from "../../../lib/errors.ts";
import type { CorosyncObserver } from "../../cluster/corosync/index.ts";
import type { Collaborators, ContextOf, NodeContext } from "../../context.ts";
import type { Release } from "../../host/index.ts";
import { CONFIG_PATH, KeeperClient, type KeeperStatus, questionLimitMs, SOCKET_PATH } from "../../keeper/index.ts";
import { Recheck } from "../../runtime/index.ts";
import { removeShutdownUnit } from "../shutdown/index.ts";
import { disarmKeeper, type InstallKeeperOptions, installKeeper, KEEPER_PROGRAM, removeKeeper } from "./install.ts";
import { allowSleep, forbidSleep } from "./sleep-targets.ts";
import { watchdogHolder } from "./watchdog-holder.ts";
import { ensureWatchdogDevice } from "./watchdog-module.ts";

export interface KeeperSupervisorOptions extends Pick<NodeContext, "host" | "clock" | "log" | "caches"> {
  readonly release: Release;
  readonly corosync: CorosyncObserver;
  /** Whether the host is shutting down, in which case the keeper is not installed or updated. */
  readonly goesDown: () => boolean;
  /**
   * Publishes this host's watchdog timeout (`longestTimeoutSeconds`) in the ClusterNode's status.
   * @returns the watchdog timeout that the Cluster allows after that write, in seconds. @throws QuorateError
   */
  readonly announce: () => Promise<number | undefined>;
  /** Called when `armed` or `expiring` changes in the keeper's status. */
  readonly onChange: () => void;
}

const DEFAULT_DEVICE = "/dev/watchdog0";
/** Retry interval for loading a missing watchdog driver, and for finding the process that holds the device. */
const DEVICE_RETRY_MS = 30_000;
/** How often the keeper's installation is checked again, in case someone else has changed it. */
const INSTALLED_MS = 10_000;
/** After corosync was stalled, the keeper distrusts its quorum for the consensus timeout plus this margin. */
const SETTLE_MARGIN_MS = 500;
/** A keeper that has not answered for this long is not merely restarting, so guests should start elsewhere. */
const UNREACHABLE_MS = 45_000;

/** Whether an arming error is permanent: the device is missing, busy or unsuitable, or its state cannot be stored. */
function isDeviceProblem(reason: string): boolean {
  return /^Watchdog|^(InvalidWatchdog|NoDescriptorStore|StateNotWritten)$/.test(reason);
}

/** Installs this host's keeper with the Cluster's timings, and arms, disarms or expires the watchdog for the LRM. */
export class KeeperSupervisor {
  readonly #options: KeeperSupervisorOptions;
  readonly #client: KeeperClient;
  #status: KeeperStatus | undefined;
  #hasSentRenewal = false;
  #problem: string | undefined;
  #program: string | undefined;
  #armingProblem: string | undefined;
  /** Since when the keeper has not answered. Its next status clears this. */
  #unreachableSince: number | undefined;
  /** Why the last request for the keeper's status failed. */
  #statusError: QuorateError | undefined;
  #noDevice: { at: number; error: QuorateError } | undefined;
  #installing: Promise<unknown> = Promise.resolve();
  #isInstalling = false;
  #retired = false;
  #arming: Promise<unknown> = Promise.resolve();
  #leaves = false;
  /** The watchdog timeout in keeper.json, in seconds, as last read. */
  #configured: number | undefined;
  /** The watchdog timeout that is about to be applied, in seconds. The ClusterNode's status must show it first. */
  #intended: number | undefined;
  #queue: Promise<unknown> = Promise.resolve();
  /** Incremented before and after arming the watchdog, to discard a keeper status that was read concurrently. */
  #orders = 0;
  #holder: { at: number; name: string | undefined } | undefined;
  #sleepForbidden: boolean | undefined;
  /** The votes that the keeper requires after a quorum override expires, as last sent to it. */
  #overrideVotes: number | undefined;
  readonly #installed: Recheck;

  constructor(context: ContextOf<KeeperSupervisorOptions>, collaborators: Collaborators<KeeperSupervisorOptions>) {
    this.#options = { ...context, ...collaborators };
    this.#installed = new Recheck(context.clock, INSTALLED_MS);
    this.#client = new KeeperClient(context.host.keeper ?? context.host.path(SOCKET_PATH), {
      timeoutMs: 3_000,
      keeps: true,
    });
  }

  /** The keeper's last status. Undefined if it did not answer. */
  get status(): KeeperStatus | undefined {
    return this.#status;
  }

  /**
   * Whether the watchdog can be relied on to reset the host. `status.armed` is not enough: it stays true after a failed
   * disarm, although the keeper has closed the device and the watchdog may stop.
   */
  get isGuarding(): boolean {
    return this.#status?.armed === true && this.#status.timeoutSeconds !== undefined;
  }

  /** The longer of the watchdog's current and pending timeouts, in seconds. 0 if disarmed; undefined if unknown. */
  get longestTimeoutSeconds(): number | undefined {
    if (this.#intended === undefined && this.#status?.armed === false) return 0;
    const { timeoutSeconds, askedSeconds } = this.#status ?? {};
    const known = [this.#intended, this.#configured, timeoutSeconds, askedSeconds].filter((each) => each !== undefined);
    return known.length === 0 ? undefined : Math.max(...known);
  }

  /** The host directory of the Quorate release that the keeper runs. Undefined while no keeper is installed. */
  get program(): string | undefined {
    return this.#retired ? undefined : this.#program;
  }

  /** Why the keeper could not be installed, or why the host has no watchdog device. */
  get problem(): string | undefined {
    return this.#problem ?? this.#noDevice?.error.message;
  }

  /** Why the watchdog could not be armed at the last try. Set only for a lasting fault of the device or keeper. */
  get armingProblem(): string | undefined {
    return this.#status?.armed === true ? undefined : this.#armingProblem;
  }

  close(): void {
    this.#client.close();
  }

  /** Installs or updates the keeper, and refreshes its status. */
  async keep(): Promise<void> {
    await this.#syncOverride().catch((error: unknown) =>
      this.#options.log.warn(`the keeper does not know when the quorum override ends: ${classify(error).message}`),
    );
    const { release, caches, corosync, log, goesDown } = this.#options;
    const cluster = caches.cluster();
    const { quorumProofAge, contactAge, leaseAge } = cluster?.status?.timings ?? {};
    const livesByLease = cluster?.spec.ha.isolation !== "Reset" && leaseAge !== undefined;
    const proofAge = quorumProofAge?.milliseconds;
    // Take the watchdog timeout from the Cluster's status, not its spec: the CRM times a fence by the status.
    const timeoutSeconds = cluster?.status?.config?.watchdogTimeoutSeconds;
    // Use corosync's effective timeouts, which depend on its configuration and the number of nodes.
    const { tokenMilliseconds, consensusMilliseconds } = corosync.status?.running ?? {};
    if (
      this.#retired ||
      goesDown() ||
      cluster === undefined ||
      proofAge === undefined ||
      timeoutSeconds === undefined ||
      tokenMilliseconds === undefined ||
      consensusMilliseconds === undefined
    ) {
      await this.#readConfigured();
      await this.#refreshStatus();
      return;
    }
    const config = {
      device: caches.self()?.spec.watchdog.device ?? DEFAULT_DEVICE,
      timeoutSeconds,
      proofMaxAgeMilliseconds: proofAge,
      ...(contactAge?.milliseconds === undefined ? {} : { contactMaxAgeMilliseconds: contactAge.milliseconds }),
      ...(livesByLease ? { leaseMaxAgeMilliseconds: leaseAge.milliseconds } : {}),
      corosyncTimeoutMilliseconds: questionLimitMs(proofAge, tokenMilliseconds),
      tokenMilliseconds,
      settleMilliseconds: consensusMilliseconds + SETTLE_MARGIN_MS,
    };
    try {
      const what = JSON.stringify([config, this.#status?.askedSeconds]);
      if (this.#status !== undefined && this.#problem === undefined && !this.#installed.isDue(what)) return;
      const installed = this.#serialized(() => this.#install(config));
      this.#installing = installed.catch(() => undefined);
      this.#isInstalling = true;
      if (await installed) log.info({ version: release.version }, "keeper installed");
      else this.#installed.confirm(what);
      this.#problem = undefined;
    } catch (error) {
      this.#problem = classify(error).message;
      throw error;
    } finally {
      this.#isInstalling = false;
      await this.#refreshStatus();
    }
  }

  /**
   * Keeps the keeper's copy of `spec.quorumOverride.expirationTime` current. The override lets a minority of hosts run
   * guests, so the keeper must enforce its expiry even without the API server. The time is cleared only after the
   * override has ended and corosync has loaded a newer configuration.
   */
  async #syncOverride(): Promise<void> {
    const { caches, clock, corosync } = this.#options;
    const cluster = caches.cluster();
    if (this.#status === undefined || cluster?.status?.config?.expectedVotes === undefined) return;
    const { expectedVotes, overrideRisk } = cluster.status.config;
    const current = this.#status.overrideExpirationTime;
    const { expirationTime = "" } = cluster.spec.quorumOverride ?? {};
    const leftMs = Date.parse(expirationTime) - clock.wallMs();
    if (leftMs > 0) {
      // The majority shrinks when lost nodes are detached during the override.
      const neededVotes = Math.floor(expectedVotes / 2) + 1;
      if (current === expirationTime && neededVotes === this.#overrideVotes) return;
      const endsAtMs = (await this.#client.clock()) + leftMs;
      await this.#client.override({ expirationTime, endsAtMs, neededVotes });
      this.#overrideVotes = neededVotes;
    } else {
      const isCurrent = cluster.status.observedGeneration === cluster.metadata.generation;
      const isPast = (corosync.status?.running?.configVersion ?? 0) > (overrideRisk?.version ?? 0);
      if (current === undefined || !isCurrent || !isPast) return;
      await this.#client.override(undefined);
    }
    await this.#refreshStatus();
  }

  /** Installs or updates the keeper with this configuration. @returns whether anything changed */
  async #install(config: InstallKeeperOptions["config"]): Promise<boolean> {
    const { host, clock, release } = this.#options;
    if (this.#retired) return false;
    await this.#readConfigured();
    const { askedSeconds } = this.#status ?? {};
    try {
      const isLonger = config.timeoutSeconds > Math.max(this.#configured ?? 0, askedSeconds ?? 0);
      if (isLonger && this.#status?.armed !== false) await this.#announce(config.timeoutSeconds);
      const isBehind = askedSeconds !== undefined && askedSeconds !== this.#configured;
      const changed = await installKeeper(host, { release, clock, config, isBehind });
      this.#program = KEEPER_PROGRAM;
      return changed;
    } finally {
      // An upgraded keeper may claim that no agent has run since boot, until a Lease renewal is reported to it again.
      this.#hasSentRenewal = false;
      await this.#readConfigured();
      this.#intended = undefined;
    }
  }

  /** Serializes keeper installs and arming, so that the watchdog gets the timeout that was published to the CRM. */
  async #serialized<T>(work: () => Promise<T>): Promise<T> {
    const mine = this.#queue.then(work);
    this.#queue = mine.catch(() => undefined);
    return mine;
  }

  /** Reads the watchdog timeout from keeper.json, which may be newer than what the running keeper has loaded. */
  async #readConfigured(): Promise<void> {
    const text = await this.#options.host.readFile(CONFIG_PATH);
    this.#configured = text === undefined ? undefined : timeoutIn(text.toString());
  }

  /**
   * Publishes a watchdog timeout in the ClusterNode's status before it is applied, then checks that the Cluster still
   * allows it. So the CRM always waits long enough for this host's reset.
   * @throws QuorateError WatchdogTooLong, or the status write's error
   */
  async #announce(seconds: number): Promise<void> {
    this.#intended = seconds;
    const allowed = await this.#options.announce();
    if (allowed !== undefined && seconds <= allowed) return;
    throw new QuorateError(
      "WatchdogTooLong",
      `the keeper is configured for a time-out of ${seconds} s, but hosts must use ${allowed ?? "none yet"}; its configuration is changed first`,
    );
  }

  /**
   * Renews the node's Lease and reports the send time to the keeper, which can then pet without quorum. An unresponsive
   * keeper does not prevent the renewal.
   * @param renew returns whether this host holds the Lease and the API server accepted the renewal
   */
  async renewing(renew: () => Promise<boolean>): Promise<void> {
    const livesByLease = this.#status?.armed === true && this.#status.leaseMaxAgeMs !== undefined;
    // Even a disarmed keeper needs one Lease renewal reported to it, as evidence that an agent has run since boot.
    const isOfUse = livesByLease || (this.#status?.armed === false && !this.#hasSentRenewal);
    const sentAtMs = isOfUse ? await this.#client.clock().catch(() => undefined) : undefined;
    if (!(await renew()) || sentAtMs === undefined) return;
    this.#hasSentRenewal = await this.#client.renewed(sentAtMs).then(
      () => true,
      () => false,
    );
  }

  /** Arms the watchdog, loading its driver first if necessary. @throws QuorateError */
  async arm(): Promise<void> {
    const armed = this.#arm();
    this.#arming = armed.catch(() => undefined);
    try {
      await armed;
      this.#armingProblem = undefined;
    } catch (error) {
      const failure = classify(error);
      this.#armingProblem = this.#isLasting(failure) ? failure.message : undefined;
      throw error;
    }
  }

  #isLasting({ class: kind, reason }: QuorateError): boolean {
    if (reason !== "KeeperUnreachable") return kind !== "transient" && isDeviceProblem(reason);
    const now = this.#options.clock.elapsedMs();
    this.#unreachableSince ??= now;
    // An unreachable keeper is no fault before its first installation ends, which takes minutes on a slow disk.
    if (this.#program === undefined && this.#problem === undefined) return false;
    return now - this.#unreachableSince >= UNREACHABLE_MS;
  }

  async #arm(): Promise<void> {
    this.#refuseWhenLeaving();
    if (this.#status?.armed === true) {
      this.#status = await this.#client.arm();
      return;
    }
    await this.#ensureDevice();
    // Waiting for a hung keeper would delay the LRM's Lease renewals, which the CRM needs to fence other hosts.
    if (this.#statusError?.reason === "KeeperUnreachable") throw this.#statusError;
    // Arming queues behind the keeper's installation, which can wait a minute for a dead keeper. Probe the keeper, to
    // fail at once rather than block the LRM that long.
    if (this.#isInstalling) await this.#client.status();
    await this.#serialized(() => this.#announceAndArm());
  }

  async #announceAndArm(): Promise<void> {
    await this.#readConfigured();
    const seconds = Math.max(this.#configured ?? 0, this.#status?.askedSeconds ?? 0);
    try {
      await this.#announce(seconds);
      this.#refuseWhenLeaving();
      await this.#forbidSleep(true);
      this.#orders += 1;
      // Drop the cached keeper status, or it would still show a disarmed watchdog if the reply to `arm` is lost.
      this.#status = undefined;
      this.#status = await this.#client.arm();
    } catch (error) {
      throw await this.#withHolder(classify(error));
    } finally {
      this.#orders += 1;
      this.#intended = undefined;
    }
  }

  /** Adds to an EBUSY error which process has the watchdog device open. The slow scan of /proc is cached. */
  async #withHolder(error: QuorateError): Promise<QuorateError> {
    if (error.reason !== "WatchdogUnavailable" || !error.message.includes("EBUSY")) return error;
    const { host, clock, caches } = this.#options;
    if (this.#holder === undefined || clock.elapsedMs() - this.#holder.at >= DEVICE_RETRY_MS) {
      const device = caches.self()?.spec.watchdog.device ?? DEFAULT_DEVICE;
      this.#holder = { at: clock.elapsedMs(), name: await watchdogHolder(host, device) };
    }
    const { name } = this.#holder;
    if (name === undefined) return error;
    return new QuorateError(error, `${error.message}. It is held by ${name}`, { cause: error });
  }

  #refuseWhenLeaving(): void {
    if (!this.#leaves) return;
    throw new QuorateError("NodeLeaves", "this node leaves the cluster: its watchdog is not armed any more");
  }

  async disarm(): Promise<void> {
    try {
      this.#status = await this.#client.disarm();
    } catch (error) {
      // The keeper may have disarmed the watchdog despite the error.
      await this.#refreshStatus();
      throw error;
    }
  }

  /**
   * Disarms the watchdog until `rejoin`, before the node leaves the cluster, or stopping corosync would reset the host.
   * @throws QuorateError if the watchdog may still be armed
   */
  async disarmToLeave(): Promise<void> {
    this.#leaves = true;
    await this.#arming;
    await this.#installing;
    const status = await disarmKeeper(this.#options.host);
    if (status !== undefined) this.#status = status;
  }

  async expire(why: string): Promise<void> {
    this.#options.log.fatal({ why }, "ordering the keeper to let the watchdog expire");
    this.#status = await this.#client.expire();
  }

  /**
   * Removes the keeper and all its files from a host that has left its cluster.
   * @throws QuorateError if the watchdog may still be armed
   */
  async remove(): Promise<void> {
    this.#retired = true;
    await this.#installing;
    await this.#refreshStatus();
    if (this.#status?.armed === true) {
      throw new QuorateError("KeeperArmed", "the keeper stays while the watchdog is armed; disarm it first");
    }
    await this.#forbidSleep(false);
    await removeShutdownUnit(this.#options.host);
    await removeKeeper(this.#options.host);
    this.#status = undefined;
  }

  /** Allows installing and arming again, after `disarmToLeave` or `remove`. */
  rejoin(): void {
    this.#leaves = false;
    this.#retired = false;
  }

  async #ensureDevice(): Promise<void> {
    const { host, clock, log, caches } = this.#options;
    const { device = DEFAULT_DEVICE, module } = caches.self()?.spec.watchdog ?? {};
    if (this.#noDevice !== undefined && clock.elapsedMs() - this.#noDevice.at < DEVICE_RETRY_MS)
      throw this.#noDevice.error;
    try {
      if (await ensureWatchdogDevice(host, device, module, clock))
        log.info({ device, module: module ?? "softdog" }, "the driver of the watchdog was loaded");
      this.#noDevice = undefined;
    } catch (error) {
      this.#noDevice = { at: clock.elapsedMs(), error: classify(error) };
      throw error;
    }
  }

  async #refreshStatus(): Promise<void> {
    const before = `${this.#status?.armed} ${this.#status?.expiring}`;
    const orders = this.#orders;
    const reply = await this.#client.status().catch(classify);
    const status = reply instanceof QuorateError ? undefined : reply;
    this.#statusError = reply instanceof QuorateError ? reply : undefined;
    if (status !== undefined) this.#unreachableSince = undefined;
    else if (this.#program !== undefined) this.#unreachableSince ??= this.#options.clock.elapsedMs();
    if (this.#orders === orders) this.#status = status;
    if (`${this.#status?.armed} ${this.#status?.expiring}` !== before) this.#options.onChange();
    if (this.#status !== undefined) await this.#forbidSleep(this.#status.armed);
  }

  /** Most watchdogs stop while their host sleeps. So an armed host must not sleep. */
  async #forbidSleep(forbidden: boolean): Promise<void> {
    if (this.#sleepForbidden === forbidden) return;
    const { host, log } = this.#options;
    try {
      await (forbidden ? forbidSleep(host) : allowSleep(host));
      this.#sleepForbidden = forbidden;
    } catch (error) {
      log.warn(
        { reason: classify(error).reason },
        `sleep of this host could not be masked: ${classify(error).message}`,
      );
    }
  }
}

/** The timeout in the text of keeper.json. Undefined if it is missing or the text is invalid. */
function timeoutIn(config: string): number | undefined {
  try {
    const { timeoutSeconds } = JSON.parse(config) as { timeoutSeconds?: unknown };
    return typeof timeoutSeconds === "number" ? timeoutSeconds : undefined;
  } catch {
    return undefined;
  }
}
