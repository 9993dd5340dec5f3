/** Transfers of volumes between agents: client, server and admission. */
export { Admission, type Verdict } from "./admission.ts";
export { answer, requireMember, type ServedVolumes, type Streams } from "./answer.ts";
export type { Channel, ChannelHandler } from "./channels.ts";
export { TransferClient, type TransferPeer } from "./client.ts";
export type { TlsIdentity } from "./identity.ts";
export { DEFAULT_PORT, type Request, type Result } from "./protocol.ts";
export { type Limit, RateLimit } from "./rate-limit.ts";
export { count, list, number, record, text, textThat } from "./schema.ts";
export { startTransferServer, type TransferServer } from "./server.ts";
