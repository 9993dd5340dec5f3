/** Transfers of volumes between agents: client, server and admission. */
export { Admission, type Verdict } from "./admission.ts";
export { TransferClient } from "./client.ts";
export type { TlsIdentity } from "./identity.ts";
export { DEFAULT_PORT } from "./protocol.ts";
export { type Limit, RateLimit } from "./rate-limit.ts";
export { startTransferServer, type TransferServer } from "./server.ts";
