import { dirname, resolve } from "node:path";
import { QuorateError } from "../../lib/errors.ts";
import { type LocalControlPlane, openControlPlane } from "../../lib/kube/testing/control-plane/index.ts";
import { type ProcessIdentity, processLives, SHORT_LIVED_GO } from "../tools/index.ts";
import { LabCgroups } from "./cgroups.ts";
import { ContainerHardware } from "./container.ts";
import type { Hardware, Slot } from "./hardware.ts";
import { LabHost } from "./host.ts";
import { insidePrefix } from "./namespace.ts";
import { faults, healAll } from "./network.ts";
import { OwnKernelHardware } from "./own-kernel/hardware.ts";
import { type CommandPrefix, type RunOptions, type RunResult, run } from "./run.ts";
import { serve } from "./servers.ts";
import { controlPlaneName, hostNames, type LabRecord, layout, readRecord } from "./state.ts";
import { tearDown } from "./tear-down.ts";

/** The folder of `quorate` and of its plugin for kubectl. */
const PROGRAMS = resolve(import.meta.dirname, "../../bin");

/** A lab that is up: N hosts, a control plane, and faults for them. */
export class Lab implements AsyncDisposable {
  readonly name: string;
  readonly hosts: readonly LabHost[];
  /** Path of the kubeconfig of an administrator, for programs on this machine. */
  readonly kubeconfig: string;
  readonly record: LabRecord;
  /** The command prefix that runs a program in the lab's namespaces. */
  readonly inside: CommandPrefix;
  readonly #external: LocalControlPlane | undefined;

  /** Use `openLab` or `labUp`. */
  constructor(record: LabRecord, holder: ProcessIdentity, external?: LocalControlPlane) {
    const files = layout(record.name);
    const cgroups = new LabCgroups(record.name);
    const inside = insidePrefix(holder, cgroups);
    this.name = record.name;
    this.record = record;
    this.kubeconfig = files.kubeconfig;
    this.#external = external;
    this.inside = inside;
    this.hosts = hostNames(record.hosts).map((host, index) => {
      const slot = { lab: record.name, host, number: index + 1, files, cgroups, holder, inside };
      return new LabHost(slot, hardwareOf(record, slot));
    });
  }

  /** The external control plane. Its own kubeconfig works only inside the lab. */
  get controlPlane(): LocalControlPlane {
    if (this.#external !== undefined) return this.#external;
    throw new QuorateError(
      "NotSupported",
      `the control plane of lab "${this.name}" runs on its hosts; cut or freeze those`,
    );
  }

  /** The folder of this machine that every host sees as /srv/shared. */
  get shared(): string {
    return layout(this.name).shared;
  }

  /** Folders of kubectl, helm, and what the checkout has, for the PATH of an administrator. */
  get path(): string[] {
    const { kubectl, helm } = this.record;
    return [...[kubectl, helm].flatMap((program) => (program === undefined ? [] : dirname(program))), PROGRAMS];
  }

  /** @throws QuorateError `user` NoSuchHost. */
  host(name: string): LabHost {
    const host = this.hosts.find((each) => each.name === name);
    if (host !== undefined) return host;
    const names = this.hosts.map((each) => each.name).join(", ");
    throw new QuorateError("NoSuchHost", `lab "${this.name}" has no host "${name}"; it has ${names}`);
  }

  /** kubectl as an administrator. */
  async kubectl(args: readonly string[], options: RunOptions = {}): Promise<string> {
    const { kubectl = "kubectl" } = this.record;
    const shownAs = `kubectl ${args.join(" ")}`;
    return (
      await run([kubectl, `--kubeconfig=${this.kubeconfig}`, ...args], { shownAs, env: SHORT_LIVED_GO, ...options })
    ).stdout;
  }

  /** Runs a command of this machine in the lab's network, where the control plane is. */
  run(command: string, args: readonly string[] = [], options: RunOptions = {}): Promise<RunResult> {
    const shownAs = `in lab ${this.name}: ${[command, ...args].join(" ")}`;
    return run([...this.inside, command, ...args], { shownAs, ...options });
  }

  /**
   * Fetches a URL from the guests' network, with POST if there is a `body`.
   * @throws QuorateError if the request fails
   */
  async request(url: string, body?: string): Promise<string> {
    const post = body === undefined ? [] : ["--post-data", body];
    return (await this.run("busybox", ["wget", "-q", "-Y", "off", "-O", "-", ...post, url], { timeoutMs: 3_000 }))
      .stdout;
  }

  /** Puts a file of this machine on the lab's web server. @returns its URL in the lab */
  serve(file: string): string {
    return serve(layout(this.name), file);
  }

  /** Puts a container image (an OCI or docker archive on this machine) into the containerd of every host that is on. */
  async loadImage(archive: string): Promise<void> {
    await Promise.all(this.hosts.filter((host) => host.isOn()).map((host) => host.loadImage(archive)));
  }

  /** What is cut now, as names of ports such as "n1l0" (host n1, link 0). */
  async faults(): Promise<{ kind: "link" | "corosync" | "api" | "pair"; ports: string[] }[]> {
    return (await faults(this.inside)).map(({ set, element }) => ({ kind: set, ports: element.split(" . ") }));
  }

  /** Ends every fault that can be ended: cuts, frozen hosts, a paused API server; and powers every host on. */
  async healAll(): Promise<void> {
    await healAll(this.inside);
    this.#external?.resumeApiServer();
    await this.#external?.startApiServer();
    await Promise.all(
      this.hosts.map(async (host) => {
        if (host.isFrozen()) await host.thaw();
        await host.powerOn();
      }),
    );
  }

  /** Ends and removes everything. */
  async down(): Promise<void> {
    await tearDown(this.name);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.down();
  }
}

export function hardwareOf({ kernel }: LabRecord, slot: Slot): Hardware {
  return kernel === "own" ? new OwnKernelHardware(slot) : new ContainerHardware(slot);
}

/** The lab of that name, started by this process or another. @throws QuorateError `user` LabNotUp. */
export function openLab(name: string): Lab {
  const lab = findLab(name);
  if (lab !== undefined) return lab;
  throw new QuorateError("LabNotUp", `no lab "${name}" is up; run: quorate lab up --name ${name}`);
}

/** The lab of that name, or undefined when it is not up, or is dead. */
export function findLab(name: string): Lab | undefined {
  const record = readRecord(name);
  const holder = record?.holder;
  const controlPlane = openControlPlane(controlPlaneName(name));
  if (record === undefined || holder === undefined) return undefined;
  if (controlPlane === undefined && (record.controlPlane ?? "external") === "external") return undefined;
  return processLives(holder) ? new Lab(record, holder, controlPlane) : undefined;
}
