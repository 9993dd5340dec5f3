import type { ClusterNodeStatus } from "../../../crds/index.ts";
import { DeviceChecks } from "./device-checks.ts";
import { FenceWork, type FenceWorkOptions } from "./fence-work.ts";
import { DeviceOpener } from "./open-devices.ts";

/** Executes fence orders against other hosts, and polls their fence devices. */
export class Fencing {
  readonly #work: FenceWork;
  readonly #checks: DeviceChecks;

  constructor(options: Omit<FenceWorkOptions, "devices"> & ConstructorParameters<typeof DeviceOpener>[0]) {
    const devices = new DeviceOpener(options);
    this.#work = new FenceWork({ ...options, devices });
    this.#checks = new DeviceChecks({ ...options, devices });
  }

  /** To be called after each change, and about once a second. Does not wait for devices. */
  reconcile(): void {
    this.#work.reconcile();
    this.#checks.reconcile();
  }

  /** The fencing fields of this node's status. */
  get status(): Pick<ClusterNodeStatus, "fenceAnswers" | "fenceDeviceChecks"> {
    const [answers, checks] = [this.#work.answers, this.#checks.results];
    return {
      ...(answers.length === 0 ? {} : { fenceAnswers: [...answers] }),
      ...(checks.length === 0 ? {} : { fenceDeviceChecks: [...checks] }),
    };
  }
}
