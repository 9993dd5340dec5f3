import type { Duplex } from "node:stream";
import type { GuestKey } from "./names.ts";

/** The consoles of one driver's guests on this host. */
export interface ConsoleAccess {
  /** The caller destroys the stream. It closes when the guest's process ends. Errors: `NotStarted`, `NotSupported`. */
  connect(guest: GuestKey, kind: "Serial" | "VNC"): Promise<Duplex>;
  /** What the serial console printed on this host, as far as it is kept. Empty if the guest never ran here. */
  log(guest: GuestKey): Promise<Buffer>;
}
