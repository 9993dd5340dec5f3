import type { Guest } from "../../../../crds/index.ts";
import type { CandidateGuests, GuestDriver, GuestProcess, GuestStatus, StartOptions } from "../driver.ts";
import { serviceProcess } from "../service/index.ts";

/** A fake service driver that only tracks in memory which guests are started. */
export class FakeDriver implements GuestDriver {
  readonly name: string = "Service";
  readonly quiesce = { hold: async () => async () => undefined, resumeForgotten: async () => false };
  readonly started = new Set<string>();

  async states(guests: readonly GuestProcess[]): Promise<GuestStatus[]> {
    return guests.map(({ name }) => ({ state: this.started.has(name) ? "Running" : "Stopped" }));
  }

  async start({ name }: GuestProcess, { beforeLaunch }: StartOptions): Promise<void> {
    await beforeLaunch?.();
    this.started.add(name);
  }

  async stop({ name }: GuestProcess): Promise<void> {
    this.started.delete(name);
  }

  async findCandidates(guests: readonly Guest[], namespace: string, node: string): Promise<CandidateGuests> {
    const known = new Set(guests.map(({ metadata }) => metadata.name));
    const ask = guests.flatMap(({ metadata: { name }, spec: { service }, status }): GuestProcess[] => {
      const isOurs = service !== undefined && (status?.nodeName === node || this.started.has(name));
      return isOurs ? [serviceProcess({ namespace, name }, service.unit)] : [];
    });
    return { ask, withoutObject: [...this.started].filter((name) => !known.has(name)) };
  }

  async running(): Promise<GuestProcess[]> {
    return [...this.started].map((name) => serviceProcess({ namespace: "lab", name }, `played-${name}.service`));
  }
}
