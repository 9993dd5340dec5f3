/** Transfers of volumes between agents: client and server. The receiver authorizes every request itself. */

export type { Request, Result } from "../../../peer/index.ts";
export { Admission, OUT_OF_TOUCH_MS, type Verdict } from "./admission.ts";
export { abortReceives, answer, type Receive, requireMember, type ServedVolumes, type Streams } from "./answer.ts";
export { childFailure, watchChild, withinStall } from "./child.ts";
export { TransferClient, type TransferPeer } from "./client.ts";
export { serveRequests, startTransferServer, type TransferServer } from "./server.ts";
