import type { Guest } from "../../crds/index.ts";
import { classify, QuorateError } from "../../lib/errors.ts";
import type { GuestDefinition, GuestDriver, GuestProcess, GuestStatus, LetGo, StopOptions } from "./driver.ts";
import { type UnitLoad, unitLoads } from "./load.ts";
import { imageFile, invalid } from "./names.ts";
import { type DriversOptions, openDrivers } from "./registry.ts";
import { bootVolumes, storageOf } from "./volumes.ts";

const TIMEOUT_MS = 15_000;

export interface GuestsOptions extends DriversOptions {
  /** Replaces the drivers of this version. */
  readonly drivers?: readonly GuestDriver[];
}

/** All guests of this host. Each call goes to the guest's driver. Other code never needs to know the driver. */
export class Guests {
  readonly #options: GuestsOptions;
  readonly #drivers: readonly GuestDriver[];

  constructor(options: GuestsOptions) {
    this.#options = options;
    this.#drivers = options.drivers ?? openDrivers(options);
  }

  /** The states of the guests, in their order. Never throws: a state that can't be determined is `Unknown`. */
  async states(guests: readonly GuestProcess[]): Promise<GuestStatus[]> {
    const states = new Map<GuestProcess, GuestStatus>();
    const of = new Map<GuestDriver, GuestProcess[]>();
    for (const guest of guests) {
      try {
        const driver = this.#driver(guest);
        of.set(driver, [...(of.get(driver) ?? []), guest]);
      } catch (error) {
        states.set(guest, { state: "Unknown", message: classify(error).message });
      }
    }
    await Promise.all(
      [...of].map(async ([driver, own]) =>
        (await driver.states(own)).forEach((state, i) => {
          states.set(own[i] as GuestProcess, state);
        }),
      ),
    );
    return guests.map((guest) => states.get(guest) ?? { state: "Unknown" });
  }

  /** See `GuestDriver.start`. */
  async start(guest: GuestDefinition, signal?: AbortSignal, launch?: () => Promise<void>): Promise<void> {
    await this.#driver(guest).start(guest, signal, launch);
  }

  /** See `GuestDriver.stop`. */
  async stop(guest: GuestDefinition, options: StopOptions): Promise<void> {
    await this.#driver(guest).stop(guest, options);
  }

  /** See `GuestDriver.quiesce`. */
  async quiesce(guest: GuestDefinition, level: "Freeze" | "Pause"): Promise<LetGo> {
    return this.#driver(guest).quiesce(guest, level);
  }

  /** Whether snapshots of several volumes can show the same moment while the guest runs. */
  canPause(guest: GuestProcess): boolean {
    return this.#driver(guest).canPause;
  }

  /** Why this guest can never run here, whatever its unit does. Undefined: it can. */
  conflict(guest: Guest): string | undefined {
    for (const driver of this.#drivers) {
      const conflict = driver.conflict?.(guest);
      if (conflict !== undefined) return conflict;
    }
    return undefined;
  }

  /**
   * The states of all guests of the cluster that run here, may run here, or shall run here, by name. When one driver has found a guest's
   * process, the others are not asked. @throws QuorateError UnitUnknown when the host can't say it
   */
  async here(guests: readonly Guest[], namespace: string, node: string): Promise<Map<string, GuestStatus>> {
    const ask = new Map<string, GuestProcess>();
    const here = new Map<string, GuestStatus>();
    for (const driver of this.#drivers) {
      const others = guests.filter(({ metadata: { name } }) => !ask.has(name));
      const suspects = await driver.suspects(others, namespace, node);
      for (const process of suspects.ask) ask.set(process.name, process);
      // Running guests without a Guest object are listed, too.
      for (const name of suspects.nameless) here.set(name, { state: "Running" });
    }
    const asked = [...ask.values()];
    const told = await this.states(asked);
    asked.forEach(({ name }, i) => {
      here.set(name, told[i] ?? { state: "Unknown" });
    });
    return here;
  }

  /** See `GuestDriver.confinement`. */
  get confinement(): GuestDriver["confinement"] {
    return this.#drivers.find(({ confinement }) => confinement !== undefined)?.confinement;
  }

  /** See `GuestDriver.runningUnits`. */
  async runningUnits(namespace: string, guests: readonly GuestProcess[]): Promise<string[]> {
    const units: string[] = [];
    for (const driver of this.#drivers) units.push(...(await driver.runningUnits(namespace, guests)));
    return units;
  }

  /** See `GuestDriver.remaining`. */
  async remaining(): Promise<string[]> {
    const names: string[] = [];
    for (const driver of this.#drivers) names.push(...(await driver.remaining()));
    return names;
  }

  /** See `GuestDriver.stopAll`. */
  async stopMachines(timeoutSeconds: number): Promise<void> {
    await eachOf(this.#drivers, async (driver) => driver.stopAll?.(timeoutSeconds));
  }

  /**
   * Makes the disks of new volumes. Existing data is never touched. The volume that the guest boots from is filled from its image: the file
   * of that name in the image folder, or that name with `.raw`.
   * @param fresh names of the volumes that never had a disk
   */
  async provision(guest: GuestDefinition, fresh: ReadonlySet<string>): Promise<void> {
    const [boots] = bootVolumes(guest.volumes);
    for (const ref of guest.volumes) {
      if (!fresh.has(ref.volume)) continue;
      const storage = storageOf(guest, ref, this.#options.storage);
      const wanted = ref === boots ? this.#driver(guest).image?.(guest) : undefined;
      const image = wanted === undefined ? undefined : await this.#image(wanted);
      await storage.ensureVolume(ref, {
        sizeBytes: ref.sizeBytes,
        ...(image === undefined ? {} : { image }),
        ...(guest.uid === undefined ? {} : { guest: guest.uid }),
      });
    }
  }

  /** See `GuestDriver.resumeForgotten`. An agent calls it first of all, and then every few seconds. */
  async resumeForgotten(): Promise<string[]> {
    const resumed: string[] = [];
    for (const driver of this.#drivers) resumed.push(...((await driver.resumeForgotten?.()) ?? []));
    return resumed;
  }

  /** What these guests use of this host, by name; those that do not run here are left out. */
  async loads(guests: readonly GuestProcess[]): Promise<Map<string, UnitLoad>> {
    const units = new Map(guests.map((guest) => [this.#driver(guest).unit(guest), guest.name]));
    const loads = await unitLoads(this.#options.host, [...units.keys()]);
    return new Map([...loads].map(([unit, load]) => [units.get(unit) ?? unit, load]));
  }

  /** See `GuestDriver.upkeep`. */
  async upkeep(): Promise<void> {
    await eachOf(this.#drivers, async (driver) => driver.upkeep?.());
  }

  async #image(name: string): Promise<string> {
    for (const path of [imageFile(name), `${imageFile(name)}.raw`]) {
      const { exitCode } = await this.#options.host.run("test", ["-f", path], {
        timeoutMs: TIMEOUT_MS,
        exitCodes: [0, 1],
      });
      if (exitCode === 0) return path;
    }
    throw new QuorateError(
      "ImageMissing",
      `no ${imageFile(name)} (nor .raw) on this node; put it there or correct the guest's image`,
    );
  }

  #driver(guest: GuestProcess): GuestDriver {
    const [driver, ...others] = this.#drivers.filter((each) => each.runs(guest));
    if (driver === undefined || others.length > 0)
      throw invalid(`guest "${guest.name}" must be exactly one of machine and service`);
    return driver;
  }
}

/** Tries all at the same time, then throws the first failure. */
async function eachOf<T>(all: readonly T[], work: (each: T) => Promise<unknown>): Promise<void> {
  const failed = (await Promise.allSettled(all.map(work))).find((one) => one.status === "rejected");
  if (failed !== undefined) throw failed.reason;
}
