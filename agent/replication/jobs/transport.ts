import type { Clock } from "../../../lib/clock.ts";
import type { Identity } from "../../cluster/identity/index.ts";
import type { ReplicationTarget } from "./target.ts";
import type { startTransferServer, TransferPeer } from "./transfer/index.ts";

/** How agents reach each other. The simulator has one without certificates and sockets. */
export interface Transport {
  readonly identity: Pick<Identity, "current" | "last">;
  readonly serve: typeof startTransferServer;
  readonly connect: (peer: TransferPeer, clock: Clock) => ReplicationTarget;
}
