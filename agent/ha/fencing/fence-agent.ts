import { type FenceDevice, fenceTimeouts } from "../../../crds/index.ts";
import { QuorateError } from "../../../lib/errors.ts";
import { CommandError, type Host, type RunResult } from "../../host/index.ts";
import { type DeviceParameters, formatInput } from "./parameters.ts";
import { withoutSecrets } from "./redact.ts";

export type Power = "On" | "Off";

const METADATA_LIMIT_MS = 5_000;
/** Successful exit codes of a fence agent's action `status`: 0 is on, 2 is off. */
const STATUS_CODES = [0, 2];

/** Controls one fence device through the distribution's fence agent on this host. */
export class FenceAgent {
  readonly #host: Pick<Host, "run">;
  readonly #device: FenceDevice;
  readonly #parameters: DeviceParameters;

  constructor(host: Pick<Host, "run">, device: FenceDevice, parameters: DeviceParameters) {
    this.#host = host;
    this.#device = device;
    this.#parameters = parameters;
  }

  get name(): string {
    return this.#device.name;
  }

  /** Health checks share these limits, to detect a slow device before a fence needs it. */
  get timeouts(): ReturnType<typeof fenceTimeouts> {
    return fenceTimeouts([this.#device]);
  }

  /** Queries the device for the host's power state. @throws QuorateError DeviceFailed */
  async status(limitMs = this.timeouts.statusMs): Promise<Power> {
    const { stdout } = await this.#run("status", limitMs, STATUS_CODES);
    const power = /^\s*status:\s*(on|off)\s*$/im.exec(stdout)?.[1]?.toLowerCase();
    if (power === undefined) throw this.#failed("status", "it reports neither on nor off");
    return power === "off" ? "Off" : "On";
  }

  /** Commands the device to cut the power. Only a later `status` proves success. @throws QuorateError DeviceFailed */
  async off(limitMs = this.timeouts.offMs): Promise<void> {
    await this.#run("off", limitMs, [0]);
  }

  /**
   * Rejects unknown parameters, which the fence agent would ignore and write to the host's log with their values.
   * @param known the parameter names that the fence agent supports
   * @throws QuorateError InvalidDevice
   */
  requireKnown(known: ReadonlySet<string>): void {
    const unknown = [...this.#parameters.values.keys()].find((name) => !known.has(name.replaceAll("-", "_")));
    if (unknown === undefined) return;
    const { name, agent } = this.#device;
    throw new QuorateError(
      "InvalidDevice",
      `fence device ${name}: ${agent} has no parameter ${unknown}; see man ${agent} on a host`,
    );
  }

  async #run(action: "off" | "status", timeoutMs: number, exitCodes: readonly number[]): Promise<RunResult> {
    const input = formatInput(action, this.#parameters.values);
    try {
      return await this.#host.run(this.#device.agent, [], { input, timeoutMs, exitCodes });
    } catch (error) {
      if (!(error instanceof CommandError)) throw error;
      throw this.#failed(action, reasonOf(error, timeoutMs, this.#parameters.secrets));
    }
  }

  #failed(action: string, why: string): QuorateError {
    const { name, agent } = this.#device;
    return new QuorateError("DeviceFailed", `fence device ${name} (${agent}, ${action}): ${why}`);
  }
}

/** Describes a fence agent's failure without secrets. Avoids the error's own message, which has the raw output. */
function reasonOf({ reason, exitCode, stdout, stderr }: CommandError, timeoutMs: number, secrets: readonly string[]) {
  if (reason === "CommandNotFound") return "it is not installed on this host; on Debian: apt install fence-agents";
  if (reason === "CommandTimeout") return `no answer within ${timeoutMs / 1000} s`;
  const detail = withoutSecrets(stderr, secrets) || withoutSecrets(stdout, secrets);
  return detail || `exit code ${exitCode ?? "unknown"}, and nothing that can be shown`;
}

/**
 * The parameter names that a fence agent supports, spelled with underscores.
 * @throws QuorateError DeviceFailed if it is not installed, or lacks the action `off` or `status`
 */
export async function knownParameters(host: Pick<Host, "run">, agent: string): Promise<ReadonlySet<string>> {
  let stdout: string;
  try {
    ({ stdout } = await host.run(agent, [], { input: "action=metadata\n", timeoutMs: METADATA_LIMIT_MS }));
  } catch (error) {
    if (!(error instanceof CommandError)) throw error;
    throw new QuorateError("DeviceFailed", `${agent}: ${reasonOf(error, METADATA_LIMIT_MS, [])}`);
  }
  const namesOf = (element: string) =>
    [...stdout.matchAll(new RegExp(`<${element} name="([^"]+)"`, "g"))].map(([, name = ""]) => name);
  const actions = new Set(namesOf("action"));
  if (!actions.has("off") || !actions.has("status"))
    throw new QuorateError(
      "DeviceFailed",
      `${agent} cannot switch a host off and report whether it is off; use another one`,
    );
  return new Set(namesOf("parameter").map((name) => name.replaceAll("-", "_")));
}
