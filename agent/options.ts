import type { Clock } from "../lib/clock.ts";
import type { KubeClient } from "../lib/kube/index.ts";
import type { Logger } from "../lib/log.ts";
import type { Host, Release } from "./host/index.ts";

export interface NodeAgentOptions {
  readonly node: string;
  readonly namespace: string;
  readonly mode: "DaemonSet" | "SystemdUnit";
  readonly host: Host;
  readonly client: KubeClient;
  readonly clock: Clock;
  readonly log: Logger;
  /** QEMU's accelerator. `Auto` uses KVM if the host has it. */
  readonly accelerator: "Auto" | "KVM" | "TCG";
  readonly release: Release;
  /** Source of jitter in [0, 1), so that agents do not all relist at once. Defaults to `Math.random`. */
  readonly random?: (() => number) | undefined;
}
