import type { Cluster, Guest } from "../../../crds/index.ts";
import { classify } from "../../../lib/errors.ts";
import type { ConfigMap } from "../../../lib/kube/index.ts";
import type { Collaborators, ContextOf, NodeContext } from "../../context.ts";
import { installDropIn, restartUnit, startUnit, stopUnit, unitState } from "../../host/index.ts";
import { Recheck } from "../../runtime/index.ts";
import { CONF_PATH, hasForeignConf, QDEVICE_UNIT } from "../corosync/index.ts";
import { ensureDatabase } from "./certificate-database.ts";
import { readCredentials } from "./credentials.ts";
import { guestAt } from "./guest-at.ts";

export interface QDeviceOptions extends Pick<NodeContext, "host" | "secrets" | "clock" | "log"> {
  readonly cluster: () => Cluster | undefined;
  readonly guests: () => readonly Guest[];
  /** The corosync ConfigMap that the membership controller published. */
  readonly config: () => ConfigMap | undefined;
}

export interface QDeviceState {
  readonly service: "NotInstalled" | "Stopped" | "Running" | "Failed" | "Refused";
  readonly message?: string;
}

/** How often a correctly configured corosync-qdevice is checked again. */
const POLL_MS = 10_000;
/** A file with the settings that corosync-qdevice was started with. The service reads them only at startup. */
const STARTED_WITH = "/etc/corosync/qdevice/net/quorate-started-with";

/** A systemd drop-in that restarts corosync-qdevice, which exits whenever it loses its connection to corosync. */
const DROP_IN = `[Unit]
StartLimitIntervalSec=0

[Service]
Restart=always
RestartSec=1s
`;

/** Keeps corosync-qdevice, which obtains the qnetd server's vote, consistent with the host's corosync.conf. */
export class QDevice {
  readonly #options: QDeviceOptions;
  readonly #found: Recheck;
  /** The qnetd server that was last checked. The check's result is not reported once `spec.qdevice.host` differs. */
  #server: string | undefined;
  #state: QDeviceState | undefined;

  constructor(context: ContextOf<QDeviceOptions>, collaborators: Collaborators<QDeviceOptions>) {
    this.#options = { ...context, ...collaborators };
    this.#found = new Recheck(context.clock, POLL_MS);
  }

  /** The state of corosync-qdevice. Undefined without `spec.qdevice`, or until its qnetd host has been checked. */
  get state(): QDeviceState | undefined {
    const wanted = this.#options.cluster()?.spec.qdevice;
    return wanted === undefined || wanted.host !== this.#server ? undefined : this.#state;
  }

  async follow(): Promise<void> {
    const { host, cluster, config, log } = this.#options;
    const settings = deviceIn((await host.readFile(CONF_PATH))?.toString() ?? "");
    const what = JSON.stringify([settings, cluster()?.spec.qdevice, config()?.metadata.resourceVersion]);
    if (!this.#found.isDue(what)) return;
    const server = cluster()?.spec.qdevice?.host;
    // Leave corosync-qdevice alone while the host has a corosync.conf that Quorate did not write.
    if (await hasForeignConf(host)) return this.#found.confirm(what);
    const failed = (error: unknown): QDeviceState => {
      const { reason, message } = classify(error);
      if (this.#state?.message !== message) log.error({ reason }, `corosync-qdevice: ${message}`);
      return { service: "Failed", message: message.slice(0, 1000) };
    };
    const state = await this.#align(settings).catch(failed);
    // Check the server even if the service failed: any state but Refused lets the controllers add its vote.
    this.#state = (await this.#refusal(server).catch(failed)) ?? state;
    if (this.#state.service !== "Failed") this.#found.confirm(what);
    this.#server = server;
  }

  /**
   * Refuses a qnetd server that runs in a guest of this cluster: its vote would be lost together with that guest's
   * host. A server that corosync-qdevice already uses is not checked again.
   */
  async #refusal(server: string | undefined): Promise<QDeviceState | undefined> {
    const { host, clock, guests } = this.#options;
    if (server === undefined || (server === this.#server && this.#state?.service === "Running")) return undefined;
    const guest = await guestAt(server, guests(), host, clock);
    if (guest === undefined) return undefined;
    return { service: "Refused", message: `spec.qdevice.host ${server} is the guest ${guest} of this cluster` };
  }

  async #align(settings: string | undefined): Promise<QDeviceState> {
    const { host, log } = this.#options;
    const state = await unitState(host, QDEVICE_UNIT);
    if (state === "unknown") return { service: "NotInstalled" };
    const isUp = state === "active" || state === "activating";
    if (settings === undefined) {
      if (isUp) {
        await stopUnit(host, QDEVICE_UNIT, { disable: true });
        log.info("corosync-qdevice was stopped: the cluster has no QDevice now");
      }
      return { service: "Stopped" };
    }
    const credentials = await this.#credentials();
    if (credentials === undefined)
      return { service: "Failed", message: "the controllers have not made the certificate for the QDevice yet" };
    const isNew = await ensureDatabase(host, credentials);
    await installDropIn(host, QDEVICE_UNIT, "quorate", DROP_IN);
    const isOther = (await host.readFile(STARTED_WITH))?.toString() !== settings;
    if (isUp && !isNew && !isOther) return { service: "Running" };
    await startUnit(host, QDEVICE_UNIT, { enable: true });
    if (isUp) await restartUnit(host, QDEVICE_UNIT);
    await host.writeFileAtomic(STARTED_WITH, settings, { mode: 0o644 });
    log.info("corosync-qdevice was started with the settings of the cluster");
    return { service: "Running" };
  }

  async #credentials() {
    const { secrets, cluster, config } = this.#options;
    const [object, published] = [cluster(), config()];
    return object && published && readCredentials(secrets, object, published);
  }
}

/** The section `device` of a corosync.conf, as Quorate writes it. */
export function deviceIn(conf: string): string | undefined {
  return /^ {2}device \{\n[\s\S]*?^ {2}\}\n/m.exec(conf)?.[0];
}
