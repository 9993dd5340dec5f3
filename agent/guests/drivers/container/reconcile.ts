import type { Clock } from "../../../../lib/clock.ts";
import { classify } from "../../../../lib/errors.ts";
import type { Host } from "../../../host/index.ts";
import type { GuestDetails, GuestFault, GuestKey, ReconcileOptions } from "../driver.ts";
import { HostLimits, replug, usable } from "../machine/index.ts";
import { guestId } from "../names.ts";
import { changeInterfaces } from "./hot-interfaces.ts";
import { initPid } from "./lxc.ts";
import { vethsOf } from "./lxc-config.ts";
import type { Container } from "./shape.ts";
import { pendingChanges, readStarted, type Started, writeStarted } from "./started.ts";

/** How long a container's IP addresses are cached, once it has any. */
const AGAIN_MS = 10_000;

interface Interface {
  readonly address?: string;
  readonly addr_info?: readonly { readonly local?: string }[];
}

/** Keeps running containers in line with their definitions. See `GuestDriver.reconcile`. */
export class Reconciler {
  readonly #host: Host;
  readonly #clock: Clock;
  readonly #limits: HostLimits;
  readonly #seen = new Map<string, { readonly at: number; readonly addresses: string[] }>();

  constructor(host: Host, clock: Clock) {
    this.#host = host;
    this.#clock = clock;
    this.#limits = new HostLimits(host);
  }

  forget(key: GuestKey): void {
    this.#seen.delete(guestId(key));
    this.#limits.forget(key);
  }

  async reconcile(guest: Container, { grow, keepsDevices }: ReconcileOptions): Promise<GuestDetails> {
    let started = await readStarted(this.#host, guest);
    if (started === undefined) return { pendingChanges: [], addresses: [] };
    if (guest.hasLimits && !started.guest.hasLimits) {
      started = { ...started, guest: { ...started.guest, hasLimits: true } };
      await writeStarted(this.#host, started);
    }
    const changed = await changeInterfaces(this.#host, started, guest, keepsDevices);
    if (changed.started !== started) this.#seen.delete(guestId(guest));
    started = changed.started;
    const limits = started.guest.hasLimits && (await this.#limits.apply(guest, vethsOf(started.guest)));
    const obstacle = changed.obstacle ?? limits;
    const lost = await replug(this.#host, vethsOf(started.guest));
    // Report a lost network interface only while the container's init runs: a shutdown or reboot removes them all.
    const network = lost && (await initPid(this.#host, guest)) !== undefined ? lost : undefined;
    const sizes = await this.#grow(started, guest, grow);
    const fault = network ?? sizes ?? notWritten(started);
    return {
      pendingChanges: pendingChanges(started.guest, guest),
      addresses: await this.#addresses(started.guest),
      ...(fault && { fault }),
      ...(obstacle && { obstacle }),
    };
  }

  async #grow(started: Started, guest: Container, grow: ReconcileOptions["grow"]): Promise<GuestFault | undefined> {
    const volumes = [...started.guest.volumes];
    for (const wanted of guest.volumes) {
      const at = volumes.findIndex(({ volume, sizeBytes }) => volume === wanted.volume && sizeBytes < wanted.sizeBytes);
      if (at < 0) continue;
      try {
        await grow(wanted);
      } catch (error) {
        const message = `volume "${wanted.volume}" does not grow: ${classify(error).message}`;
        return { reason: "VolumeNotGrown", message };
      }
      volumes[at] = wanted;
      await writeStarted(this.#host, { ...started, guest: { ...started.guest, volumes } });
    }
    return undefined;
  }

  /** The IP addresses of the container's interfaces and their bridges. Runs the host's `ip`, not the container's. */
  async #addresses(guest: Container): Promise<string[]> {
    const veths = vethsOf(guest);
    const last = this.#seen.get(guestId(guest));
    const at = this.#clock.elapsedMs();
    if (veths.length === 0) return [];
    if (last !== undefined && last.addresses.length > 0 && at - last.at < AGAIN_MS) return last.addresses;
    const pid = await initPid(this.#host, guest);
    if (pid === undefined) return [];
    const command = ["--net", `--target=${pid}`, "--", "ip", "-json", "address"];
    const interfaces = await this.#host
      .run("nsenter", command, { timeoutMs: 5_000 })
      .then(({ stdout }) => JSON.parse(stdout) as Interface[])
      .catch(() => []);
    const own = veths.flatMap(({ macAddress }) => interfaces.filter(({ address }) => address === macAddress));
    const addresses = usable(own.flatMap(({ addr_info = [] }) => addr_info.flatMap(({ local }) => local ?? [])));
    this.#seen.set(guestId(guest), { at, addresses });
    return addresses;
  }
}

function notWritten({ problems }: Started): GuestFault | undefined {
  if (problems.length === 0) return undefined;
  return { reason: "NotConfigured", message: `${problems.join("; ")}; mend that in the container, and restart it` };
}
