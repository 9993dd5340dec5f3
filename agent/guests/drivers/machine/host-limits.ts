import { bytesOf, type GuestNetwork } from "../../../../crds/index.ts";
import { classify } from "../../../../lib/errors.ts";
import type { Host } from "../../../host/index.ts";
import type { GuestDefinition, GuestFault, GuestKey } from "../driver.ts";
import { guestId } from "../names.ts";
import { HostUnits } from "../units.ts";
import { shape } from "./shaping.ts";
import type { Tap } from "./taps.ts";

type Limited = GuestDefinition<{ readonly networks?: readonly Pick<GuestNetwork, "name" | "limits">[] }>;

/** Applies the limits that the host's kernel enforces on running guests: CPU weight and network bandwidth. */
export class HostLimits {
  readonly #host: Host;
  /** The CPU weight and bandwidth limits last applied to each guest, so that unchanged ones cost no command. */
  readonly #applied = new Map<string, Map<string, string>>();

  constructor(host: Host) {
    this.#host = host;
  }

  forget(key: GuestKey): void {
    this.#applied.delete(guestId(key));
  }

  /** Applies a running guest's CPU weight, and the bandwidth limits of its `taps`. @returns the first failure */
  async apply(guest: Limited, taps: readonly Tap[]): Promise<GuestFault | undefined> {
    const host = this.#host;
    const applied = this.#applied.getOrInsertComputed(guestId(guest), () => new Map<string, string>());
    let fault: GuestFault | undefined;
    const set = async (what: string, value: string, work: () => Promise<void>) => {
      if (applied.get(what) === value) return;
      applied.delete(what);
      try {
        await work();
        applied.set(what, value);
      } catch (error) {
        fault ??= limitNotApplied(what, error);
      }
    };
    await set("its CPU weight", String(guest.cpuWeight), () =>
      new HostUnits(host).setCpuWeight(guest.unit, guest.cpuWeight),
    );
    for (const { name, device } of taps) {
      const network = guest.spec.networks?.find((each) => each.name === name);
      // A rebooted container gets a new veth with the same name but no bandwidth limit. Detect that by its ifindex.
      const index = await host.readFile(`/sys/class/net/${device}/ifindex`);
      if (network === undefined || index === undefined) continue;
      const { bandwidth } = network.limits ?? {};
      await set(`the limit of network "${name}"`, `${index} ${bandwidth}`, () =>
        shape(host, device, bandwidth === undefined ? undefined : bytesOf(bandwidth)),
      );
    }
    return fault;
  }
}

export function limitNotApplied(what: string, error: unknown): GuestFault {
  return {
    reason: "LimitNotApplied",
    message: `${what} is not in effect, and is retried: ${classify(error).message}`.slice(0, 2000),
  };
}
