import { type Duplex, Readable } from "node:stream";
import { newInLog, readBytes, readMessage, sendMessage } from "../../../controllers/relay/index.ts";
import { API_VERSION, type ConsoleSession, type Guest } from "../../../crds/index.ts";
import { QuorateError } from "../../../lib/errors.ts";
import type { EventInput, EventRecorder } from "../../../lib/kube/index.ts";
import type { Logger } from "../../../lib/log.ts";
import type { NodeContext } from "../../context.ts";
import type { ConsoleAccess } from "../../guests/drivers/index.ts";
import { serveUsage, type UsageSources } from "../../guests/usage/index.ts";
import type { DiskExports } from "../../storage/exports/index.ts";
import { serveExec } from "./exec.ts";

const FOLLOW_MS = 500;
/** A user with this much unread serial output is disconnected, because backpressure could stall the guest. */
const BACKLOG_BYTES = 1024 * 1024;
/** How much of the log is replayed when a serial console opens. */
const REPLAY_BYTES = 64 * 1024;

const OPENED = {
  Serial: "the serial console",
  VNC: "the screen",
  Log: "the console's log",
  Upload: "an upload",
  Exec: "a command",
  Export: "a disk export",
};

export interface TargetsOptions extends Pick<NodeContext, "node" | "namespace" | "clock"> {
  readonly events: Pick<EventRecorder, "event">;
  readonly guest: (name: string) => Guest | undefined;
  /** Undefined if the guest's driver has no console. */
  readonly console: (guest: Guest) => ConsoleAccess | undefined;
  readonly receiveImage: (name: string, data: Readable, signal: AbortSignal) => Promise<unknown>;
  readonly exports: Pick<DiskExports, "send">;
  readonly usage: UsageSources;
}

/** Connects a user to the console, log or upload of a ConsoleSession. Protocol: `controllers/relay/messages.ts`. */
export class Targets {
  readonly #options: TargetsOptions;
  /** The session on each guest's serial console. QEMU serves one client, and would silently block a second. */
  readonly #serial = new Map<string, ConsoleSession>();

  constructor(options: TargetsOptions) {
    this.#options = options;
  }

  /** Serves a session until it ends. @throws QuorateError to be shown to the user */
  async serve(session: ConsoleSession, tunnel: Duplex, log: Logger, signal: AbortSignal): Promise<void> {
    const { events, namespace, node } = this.#options;
    const { type, targetName: name, user } = session.spec;
    // A request for resource usage graphs gives no access to a guest, so it emits no audit event.
    if (type === "Usage") {
      sendMessage(tunnel, {});
      return serveUsage(tunnel, this.#options.usage);
    }
    const opened = (regarding: EventInput["regarding"], reason: string, replayed?: Buffer) => {
      const note = `user ${JSON.stringify(user)} opened ${OPENED[type]} on node ${node} (session ${session.metadata.name})`;
      log.info({ target: name }, note);
      events.event({ regarding, type: "Normal", reason, action: "Connect", note });
      sendMessage(tunnel, replayed ? { bytes: replayed.length } : {});
      if (replayed?.length) tunnel.write(replayed);
    };
    if (type === "Upload") {
      opened({ apiVersion: API_VERSION, kind: "GuestImage", namespace, name }, "UploadOpened");
      return this.#upload(name, tunnel, signal);
    }
    if (type === "Export") {
      const [guestName = "", volume = ""] = name.split(".");
      const guest = this.#options.guest(guestName);
      if (guest === undefined) throw new QuorateError("GuestNotFound", `Guest "${guestName}" is not known on ${node}`);
      opened(guest, "ExportOpened");
      const { snapshotName = "" } = session.spec;
      return this.#options.exports.send({ guest, volume, snapshotName }, tunnel.resume(), signal);
    }
    const { guest, access } = this.#find(name);
    if (type === "Log") {
      opened(guest, "ConsoleOpened");
      return this.#log(session, tunnel, signal);
    }
    if (type === "Exec") {
      const { exec } = access;
      if (exec === undefined)
        throw new QuorateError("NotSupported", `guest "${name}" runs no commands; only containers do`);
      opened(guest, "ConsoleOpened");
      return serveExec(tunnel, (execution) => exec({ namespace, name }, execution));
    }
    using _claim = type === "Serial" ? this.#claimSerial(session) : undefined;
    const replays = type === "Serial" && session.spec.replay === true;
    const replayed = replays ? await access.log({ namespace, name }).then(endOf, () => undefined) : undefined;
    const socket = await access.connect({ namespace, name }, type);
    opened(guest, "ConsoleOpened", replayed);
    await join(tunnel, socket, type);
  }

  #find(name: string): { guest: Guest; access: ConsoleAccess } {
    const { node } = this.#options;
    const guest = this.#options.guest(name);
    if (guest?.status?.nodeName !== node)
      throw new QuorateError("WrongNode", `guest "${name}" is not on node "${node}"`);
    const access = this.#options.console(guest);
    if (access === undefined)
      throw new QuorateError("NotSupported", `guest "${name}" has no console; only machines and containers have one`);
    return { guest, access };
  }

  #claimSerial(session: ConsoleSession): Disposable {
    const name = session.spec.targetName;
    const other = this.#serial.get(name);
    if (other !== undefined)
      throw new QuorateError(
        "Locked",
        `user "${other.spec.user}" has the serial console of guest "${name}"; watch it with "logs --follow", or end that session: kubectl delete consolesession ${other.metadata.name} -n ${this.#options.namespace}`,
      );
    this.#serial.set(name, session);
    return { [Symbol.dispose]: () => this.#serial.delete(name) };
  }

  async #log({ spec }: ConsoleSession, tunnel: Duplex, signal: AbortSignal): Promise<void> {
    const { clock, namespace } = this.#options;
    const name = spec.targetName;
    let sent: Buffer | undefined;
    // Discard the user's input: a Node.js stream that is never read does not report that the user has disconnected.
    tunnel.resume();
    while (tunnel.writable) {
      if (tunnel.writableLength < BACKLOG_BYTES) {
        const log = await this.#find(name).access.log({ namespace, name });
        const added = sent === undefined ? log : newInLog(sent, log);
        if (sent === undefined || added.length > 0) sendMessage(tunnel, { bytes: added.length });
        if (added.length > 0) tunnel.write(added);
        sent = log;
      }
      if (spec.follow !== true) return;
      await clock.sleep(FOLLOW_MS, signal);
    }
  }

  async #upload(name: string, tunnel: Duplex, signal: AbortSignal): Promise<void> {
    const data = Readable.from(readBytes(tunnel, await readMessage(tunnel)), { objectMode: false });
    try {
      await this.#options.receiveImage(name, data, signal);
    } finally {
      data.on("error", () => {}).destroy();
    }
    sendMessage(tunnel, {});
  }
}

/** The tail of a log, from the start of a line, so that no character or escape sequence is cut. */
function endOf(log: Buffer): Buffer {
  const end = log.subarray(-REPLAY_BYTES);
  return end.length === log.length ? log : end.subarray(end.indexOf("\n") + 1);
}

export function closed(stream: Duplex): Promise<void> {
  return new Promise((resolve) => (stream.destroyed ? resolve() : stream.once("close", () => resolve())));
}

/** Forwards data between the tunnel and the console's socket until either closes. */
async function join(tunnel: Duplex, socket: Duplex, type: "Serial" | "VNC"): Promise<void> {
  socket.on("error", () => {});
  tunnel.pipe(socket);
  if (type === "VNC") socket.pipe(tunnel);
  else socket.on("data", (data) => (tunnel.writableLength > BACKLOG_BYTES ? tunnel.destroy() : tunnel.write(data)));
  await Promise.race([closed(tunnel), closed(socket)]);
  socket.destroy();
  tunnel.end();
}
