import { dirname } from "node:path";
import { QuorateError } from "../../../../lib/errors.ts";
import { KeyedMutex } from "../../../runtime/index.ts";
import type { GuestKey } from "../driver.ts";
import {
  type AgentConnection,
  type Commands,
  MonitorAccess,
  type QmpConnection,
  type QmpEvent,
} from "../machine/index.ts";
import { guestId } from "../names.ts";
import { Domain } from "./libvirtd.ts";

/** QMP access to each domain through libvirtd, so that domains share the QEMU driver's quiescing and migration. */
export class DomainMonitors extends MonitorAccess<Domain> {
  protected async connected<T>(key: GuestKey, work: (domain: Domain) => Promise<T>): Promise<T> {
    try {
      return await work(await this.#hold(key));
    } catch (error) {
      this.forget(key);
      throw error;
    }
  }

  async open(key: GuestKey, onEvent: (event: QmpEvent) => void): Promise<QmpConnection> {
    using held = new DisposableStack();
    const qmp = held.use(await Domain.connect(this.host, key));
    await qmp.watch(onEvent);
    const folder = await folderOf(qmp);
    held.move();
    return { qmp, folder };
  }

  /** Connects to the guest agent. Commands are serialized, because libvirtd could reorder a freeze and its thaw. */
  async agent(key: GuestKey): Promise<AgentConnection> {
    const domain = await Domain.connect(this.host, key);
    const mutex = new KeyedMutex();
    return {
      command: (execute, args) => mutex.run("", () => domain.agentCommand(execute, args)),
      [Symbol.dispose]: () => domain[Symbol.dispose](),
    };
  }

  async isReachable(key: GuestKey): Promise<boolean> {
    using domain = await Domain.connect(this.host, key);
    await domain.probe();
    return true;
  }

  async #hold(key: GuestKey): Promise<Domain> {
    const known = this.held.get(guestId(key));
    if (known?.isClosed === false) return known;
    const domain = await Domain.connect(this.host, key);
    this.held.set(guestId(key), domain);
    if (this.onEvent !== undefined) await domain.watch((event) => this.onEvent?.(key, event));
    return domain;
  }
}

/**
 * libvirt's folder for the domain: the only one in which AppArmor and SELinux let QEMU use sockets. The path comes from
 * QEMU, which may be compromised, so it must be below /var/lib/libvirt/qemu.
 */
export async function folderOf(qmp: Commands): Promise<string> {
  const devices = (await qmp.command("query-chardev")) as { label: string; filename: string }[];
  const monitor = devices.find(({ label }) => label === "charmonitor")?.filename ?? "";
  const [socket] = /\/var\/lib\/libvirt\/qemu\/domain-[\w.-]+\/monitor\.sock/.exec(monitor) ?? [];
  if (socket !== undefined) return dirname(socket);
  throw new QuorateError("NotSupported", "libvirt keeps the domain's sockets outside of /var/lib/libvirt/qemu");
}
