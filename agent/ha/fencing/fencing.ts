import type { ClusterNodeStatus } from "../../../crds/index.ts";
import type { Collaborators, ContextOf, NodeContext } from "../../context.ts";
import { DeviceChecks } from "./device-checks.ts";
import { FenceWork, type FenceWorkOptions } from "./fence-work.ts";
import { DeviceOpener } from "./open-devices.ts";

type FencingOptions = Omit<FenceWorkOptions, "devices"> & Pick<NodeContext, "host" | "secrets">;

/** Executes fence orders against other hosts, and polls their fence devices. */
export class Fencing {
  readonly #work: FenceWork;
  readonly #checks: DeviceChecks;

  constructor(context: ContextOf<FencingOptions>, collaborators: Collaborators<FencingOptions>) {
    const options = { ...context, ...collaborators };
    const devices = new DeviceOpener(options);
    this.#work = new FenceWork({ ...options, devices });
    this.#checks = new DeviceChecks({ ...options, devices });
  }

  /** Starts due fence orders and device checks in the background. Call it after each change, and every second. */
  reconcile(): void {
    this.#work.reconcile();
    this.#checks.reconcile();
  }

  get status(): Pick<ClusterNodeStatus, "fenceAnswers" | "fenceDeviceChecks"> {
    const [answers, checks] = [this.#work.answers, this.#checks.results];
    return {
      ...(answers.length === 0 ? {} : { fenceAnswers: [...answers] }),
      ...(checks.length === 0 ? {} : { fenceDeviceChecks: [...checks] }),
    };
  }
}
