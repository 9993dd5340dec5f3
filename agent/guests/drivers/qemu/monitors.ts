import { classify } from "../../../../lib/errors.ts";
import type { GuestKey } from "../driver.ts";
import { GuestAgent, MonitorAccess, QmpClient, type QmpConnection, type QmpEvent } from "../machine/index.ts";
import { guestId, runtimeFolder } from "../names.ts";

/** Each machine's QMP socket for the agent's persistent connection. */
export const HELD_MONITOR = "agent-qmp.sock";
/**
 * The QMP socket for short connections. Administrators use it, and so does a host shutdown if the agent hangs. A
 * machine started by an earlier release has no other QMP socket.
 */
export const SHARED_MONITOR = "qmp.sock";
/** A separate QMP socket for live migrations, whose commands may take long. */
export const MIGRATION_MONITOR = "migration-qmp.sock";

const MIGRATION_CONNECT_MS = 60_000;

/** The QMP connections to this host's machines. They stay open only if the constructor got an `onEvent` listener. */
export class Monitors extends MonitorAccess<QmpClient> {
  protected async connected<T>(key: GuestKey, work: (qmp: QmpClient) => Promise<T>): Promise<T> {
    const held = await this.#hold(key);
    if (held === undefined) {
      using qmp = await QmpClient.connect(this.host.path(runtimeFolder(key)), SHARED_MONITOR);
      return await work(qmp);
    }
    return work(held).catch((error: unknown) => {
      // Drop the QMP connection after a timeout, or later commands would queue behind the unanswered one.
      if (classify(error).reason === "NoAnswer") this.forget(key);
      throw error;
    });
  }

  async open(key: GuestKey, onEvent: (event: QmpEvent) => void): Promise<QmpConnection> {
    const name = (await this.#has(key, MIGRATION_MONITOR)) ? MIGRATION_MONITOR : SHARED_MONITOR;
    const options = { timeoutMs: MIGRATION_CONNECT_MS, onEvent };
    return { qmp: await QmpClient.connect(this.host.path(runtimeFolder(key)), name, options) };
  }

  agent(key: GuestKey): Promise<GuestAgent> {
    return GuestAgent.connect(this.host.path(runtimeFolder(key)));
  }

  /** Whether QEMU has a QMP socket reserved for the agent. An administrator could be blocking the shared one. */
  isReachable(key: GuestKey): Promise<boolean> {
    return this.#has(key, HELD_MONITOR);
  }

  async #has(key: GuestKey, socket: string): Promise<boolean> {
    return (await this.host.folders.list(runtimeFolder(key))).includes(socket);
  }

  async #hold(key: GuestKey): Promise<QmpClient | undefined> {
    const { onEvent } = this;
    if (onEvent === undefined || this.isClosed) return undefined;
    const known = this.held.get(guestId(key));
    if (known?.isClosed === false) return known;
    this.held.delete(guestId(key));
    const qmp = await QmpClient.connect(this.host.path(runtimeFolder(key)), HELD_MONITOR, {
      onEvent: (event) => onEvent(key, event),
    }).catch(() => undefined);
    if (qmp === undefined) return undefined;
    qmp.unref();
    if (this.isClosed) qmp[Symbol.dispose]();
    else this.held.set(guestId(key), qmp);
    return qmp;
  }
}
