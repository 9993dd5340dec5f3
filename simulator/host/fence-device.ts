/** Simulates the hosts' BMCs, and the fence agent that controls them. */
import type { Process } from "../process.ts";

export const FENCE_AGENT = "fence_simulated";

/** A host, as its fence device sees it. */
export interface Switched {
  readonly power: boolean;
  powerOff(): void;
}

const METADATA = `<parameter name="ip"/><action name="off"/><action name="status"/>`;
/** The duration of one fence agent call: starting Python, logging in and sending the request. */
const TAKES_MS = 700;

export class FenceDevices {
  /** The hosts whose fence device (BMC) responds. */
  readonly working = new Set<string>();
  readonly #hostOf: (name: string) => Switched;

  /** @param hostOf looks up a host by its fence device's address, which in a simulation is the host's name */
  constructor(hostOf: (name: string) => Switched) {
    this.#hostOf = hostOf;
  }

  /** Runs the fence agent. @param input its standard input, as `name=value` lines */
  async run(input: string, caller: Process): Promise<{ stdout?: string; exitCode?: number }> {
    await caller.sleep(TAKES_MS);
    const parameter = (name: string) => new RegExp(`^${name}=(.*)$`, "m").exec(input)?.[1] ?? "";
    const action = parameter("action");
    if (action === "metadata") return { stdout: METADATA };
    if (!this.working.has(parameter("ip"))) return { exitCode: 1 };
    const host = this.#hostOf(parameter("ip"));
    if (action === "off") host.powerOff();
    if (action !== "status") return {};
    return host.power ? { stdout: "Status: ON\n" } : { stdout: "Status: OFF\n", exitCode: 2 };
  }
}
