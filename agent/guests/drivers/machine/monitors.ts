import type { Host } from "../../../host/index.ts";
import { KeyedMutex } from "../../../runtime/index.ts";
import type { GuestKey } from "../driver.ts";
import { guestId } from "../names.ts";
import type { AgentConnection } from "./freezes.ts";
import type { Commands, QmpEvent } from "./qmp.ts";

export interface QmpConnection {
  readonly qmp: Commands & Disposable;
  /** A host folder in which QEMU may use sockets. Default: its working directory. */
  readonly folder?: string;
}

export type OpenLine = (key: GuestKey, onEvent: (event: QmpEvent) => void) => Promise<QmpConnection>;

export type OnEvent = (key: GuestKey, event: QmpEvent) => void;

/** How a driver reaches the QEMU of its machines, and their guest agents. */
export abstract class MonitorAccess<Qmp extends QmpConnection["qmp"] = QmpConnection["qmp"]> {
  protected readonly host: Host;
  protected readonly onEvent: OnEvent | undefined;
  /** The QMP connections that stay open between commands, by guest. */
  protected readonly held = new Map<string, Qmp>();
  protected isClosed = false;
  readonly #mutex = new KeyedMutex();

  constructor(host: Host, onEvent?: OnEvent) {
    this.host = host;
    this.onEvent = onEvent;
  }

  protected abstract connected<T>(key: GuestKey, work: (qmp: Qmp) => Promise<T>): Promise<T>;
  /** Opens a dedicated QMP connection, as for a migration. */
  abstract open(key: GuestKey, onEvent: (event: QmpEvent) => void): Promise<QmpConnection>;
  abstract agent(key: GuestKey): Promise<AgentConnection>;
  /** Whether the transport to QEMU works, so that a missing response is QEMU's own fault. */
  abstract isReachable(key: GuestKey): Promise<boolean>;

  /** Runs `work` with the machine's QMP connection, one operation at a time. */
  with<T>(key: GuestKey, work: (qmp: Qmp) => Promise<T>): Promise<T> {
    return this.#mutex.run(guestId(key), () => this.connected(key, work));
  }

  command(key: GuestKey, name: string, args?: Readonly<Record<string, unknown>>): Promise<unknown> {
    return this.with(key, (qmp) => qmp.command(name, args));
  }

  forget(key: GuestKey): void {
    this.held.get(guestId(key))?.[Symbol.dispose]();
    this.held.delete(guestId(key));
  }

  close(): void {
    this.isClosed = true;
    for (const qmp of this.held.values()) qmp[Symbol.dispose]();
    this.held.clear();
  }
}
