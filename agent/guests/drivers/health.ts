import { connect } from "node:net";
import { findCondition, type Guest, type GuestReadinessProbe, NODE_CHANGED } from "../../../crds/index.ts";
import { classify } from "../../../lib/errors.ts";
import type { Collaborators, ContextOf, NodeContext } from "../../context.ts";
import { guestDefinition } from "./definition.ts";
import { failedChange } from "./device-faults.ts";
import type { GuestDetails, GuestFault, VolumeChanges } from "./driver.ts";
import type { GuestRecords } from "./guest-records.ts";
import type { Guests } from "./guests.ts";
import { StartRefused } from "./start-refused.ts";

const RECONCILE_MS = 2_000;
const CONNECT_WITHIN_MS = 2_000;
/** How long Guest.status shows why a start was refused. Each refused retry restarts this period. */
const REFUSAL_MS = 20_000;
/** The `StartRefused` reasons that Guest.status shows, because a user may have to act. The others are transient. */
const SHOWN_REFUSAL = /^(Image|Source|Restoring|CloudInit|MirrorMissing|WaitsForPeer|StaleEpoch|HostsNotHeard)/;

export interface GuestHealthOptions extends Pick<NodeContext, "namespace" | "clock" | "log"> {
  readonly drivers: Pick<Guests, "reconcile">;
  readonly guestRecords: Pick<GuestRecords, "complete" | "hardware">;
  /** Hot-plugs volumes; see `HotVolumes.change`. */
  readonly volumes: { change(guest: string, changes: VolumeChanges): Promise<GuestFault | undefined> };
  /** Whether to keep devices that the Guest's spec lacks, because the spec is outdated. */
  readonly keepsDevices: (guest: Guest) => Promise<boolean>;
  /** Whether HA restarts the guest when it exits. */
  readonly isKeptRunning: (guest: string) => boolean;
}

/** The results of reconciling and probing a running guest. */
export interface Health {
  /** The last result of `GuestDriver.reconcile`, such as IP addresses and pending changes. Absent before the first. */
  readonly details?: GuestDetails;
  /** Why the guest's readiness probe fails. */
  readonly notServing?: string;
}

interface Run {
  isChecked: boolean;
  checkedAt: number;
  probedAt: number;
  details?: GuestDetails;
  isChangingVolumes?: boolean;
  volumeObstacle?: GuestFault | undefined;
  /** Consecutive failures of the guest's readiness probe. Infinite before the first success. */
  failures: number;
  why: string;
}

/** Reconciles this node's running guests, runs their readiness probes, and records why guests failed to start. */
export class GuestHealth {
  readonly #options: GuestHealthOptions;
  readonly #runs = new Map<string, Run>();
  readonly #startProblems = new Map<string, GuestFault & { readonly until: number }>();

  constructor(context: ContextOf<GuestHealthOptions>, collaborators: Collaborators<GuestHealthOptions>) {
    this.#options = { ...context, ...collaborators };
  }

  /** Reconciles and probes the running guests that are due, in the background, so that none delays another. */
  check(guests: readonly Guest[]): void {
    const { clock, log } = this.#options;
    const names = new Set(guests.map(({ metadata }) => metadata.name));
    for (const name of this.#runs.keys()) if (!names.has(name)) this.#runs.delete(name);
    const now = clock.elapsedMs();
    for (const guest of guests) {
      const run = this.#runOf(guest);
      if (run.isChecked || now - run.checkedAt < RECONCILE_MS) continue;
      run.isChecked = true;
      run.checkedAt = now;
      this.#check(guest, run)
        .catch((error: unknown) => log.debug({ guest: guest.metadata.name }, `not checked: ${classify(error).message}`))
        .finally(() => {
          run.isChecked = false;
        });
    }
  }

  /** The results of a running guest's latest reconciliation and readiness probe. */
  of(guest: Guest): Health {
    const { details: found, volumeObstacle: obstacle, failures, why } = this.#runOf(guest);
    const details = found && { ...(obstacle && { obstacle }), ...found };
    const probe = guest.spec.readinessProbe;
    const isFailing = probe !== undefined && failures >= (probe.failureThreshold ?? 3);
    return { ...(details && { details }), ...(isFailing && { notServing: why }) };
  }

  /** Records why a guest's start failed, for its Ready condition. Without `error`, clears the recorded failure. */
  startEnded(name: string, error?: unknown): void {
    this.#runs.delete(name);
    if (error === undefined) return void this.#startProblems.delete(name);
    const { reason, message } = classify(error);
    const isRefusal = error instanceof StartRefused;
    if (isRefusal && !SHOWN_REFUSAL.test(reason)) return;
    const until = isRefusal ? this.#options.clock.elapsedMs() + REFUSAL_MS : Infinity;
    this.#startProblems.set(name, { reason, message: message.slice(0, 2000), until });
  }

  startProblem(name: string): GuestFault | undefined {
    const problem = this.#startProblems.get(name);
    return problem !== undefined && this.#options.clock.elapsedMs() < problem.until ? problem : undefined;
  }

  #runOf(guest: Guest): Run {
    const { name } = guest.metadata;
    const known = this.#runs.get(name);
    if (known !== undefined) return known;
    // Initialize the readiness probe from the Guest's Ready condition. Otherwise an agent restart or a live migration
    // would make the guest unready until its next probe.
    const { status, reason } = findCondition(guest, "Ready") ?? {};
    const failures = status === "True" || reason === NODE_CHANGED ? 0 : Infinity;
    const run = {
      isChecked: false,
      checkedAt: -Infinity,
      probedAt: -Infinity,
      failures,
      why: "it has not been probed yet",
    };
    this.#runs.set(name, run);
    return run;
  }

  async #check(guest: Guest, run: Run): Promise<void> {
    const { clock, drivers, guestRecords, namespace } = this.#options;
    const probe = guest.spec.readinessProbe;
    const resetsFailed = !this.#options.isKeptRunning(guest.metadata.name);
    const definition = guestDefinition(await guestRecords.complete(guest, true), namespace);
    const keepsDevices = await this.#options.keepsDevices(guest);
    const details = await drivers.reconcile(definition, { resetsFailed, keepsDevices });
    run.details = details;
    const { hardware, volumes } = details;
    if (volumes !== undefined) void this.#changeVolumes(guest.metadata.name, volumes, run);
    if (hardware !== undefined) await guestRecords.hardware.keep({ ...guest, status: { ...guest.status, hardware } });
    if (probe === undefined || clock.elapsedMs() - run.probedAt < (probe.periodSeconds ?? 5) * 1000) return;
    run.probedAt = clock.elapsedMs();
    const why = await whyNotServing(guest, probe, details);
    run.failures = why === undefined ? 0 : run.failures + 1;
    run.why = why ?? "";
  }

  /** Hot-plugs volumes in the background, since writing an image to a new disk may take long. Never throws. */
  async #changeVolumes(guest: string, changes: VolumeChanges, run: Run): Promise<void> {
    if (run.isChangingVolumes) return;
    run.isChangingVolumes = true;
    run.volumeObstacle = await this.#options.volumes
      .change(guest, changes)
      .catch((error: unknown) => failedChange("its volumes", "are not changed", error));
    run.isChangingVolumes = false;
  }
}

async function whyNotServing(
  guest: Guest,
  probe: GuestReadinessProbe,
  details: GuestDetails,
): Promise<string | undefined> {
  if (probe.type === "GuestAgent") return details.agentAnswers === true ? undefined : "its guest agent does not answer";
  const { port = 0, address: host = guest.spec.service !== undefined ? "127.0.0.1" : details.addresses[0] } = probe;
  if (host === undefined) return "it has no known address; enable machine.agent, or set readinessProbe.address";
  const socket = connect({ host, port, timeout: CONNECT_WITHIN_MS });
  const connected = await new Promise<boolean>((resolve) => {
    socket.once("connect", () => resolve(true));
    socket.once("timeout", () => resolve(false)).on("error", () => resolve(false));
  });
  socket.destroy();
  return connected ? undefined : `its host cannot connect to ${host}, port ${port}`;
}
