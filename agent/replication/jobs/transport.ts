import type { Clock } from "../../../lib/clock.ts";
import type { Identity } from "../../cluster/identity/index.ts";
import type { ReplicationTarget } from "./target.ts";
import type { startTransferServer, TransferPeer } from "./transfer/index.ts";

/** Creates the server and clients for transfers between agents. The simulator's version uses no TLS or sockets. */
export interface Transport {
  readonly identity: Pick<Identity, "current" | "last">;
  readonly serve: typeof startTransferServer;
  readonly connect: (peer: TransferPeer, clock: Clock) => ReplicationTarget;
}
