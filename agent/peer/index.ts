/**
 * Connections between agents: identity, TLS, framing, listeners, channels and the messages on them. Requests
 * always use mutual TLS; only the bulk data of an `Insecure` transfer is unencrypted.
 */
export { written } from "./batches.ts";
export {
  asksForChannel,
  Channel,
  type ChannelHandler,
  type ChannelRequest,
  openChannel,
  serveChannel,
} from "./channels.ts";
export { BLOCK_BYTES, type Compression, Compressor, reportWaiting, stopwatch } from "./compression.ts";
export { Connection } from "./connection.ts";
export {
  connectionLost,
  endFrame,
  type Frame,
  FrameReader,
  FrameType,
  header,
  MAX_ANSWER_BYTES,
  MAX_REQUEST_BYTES,
  messageFrame,
  protocolError,
} from "./frames.ts";
export { commonName, peerNode, TLS_SETTINGS, type TlsIdentity } from "./identity.ts";
export { Listeners } from "./listeners.ts";
export {
  ALIVE_EVERY_MS,
  ANSWER_WITHIN_MS,
  DEFAULT_PORT,
  IDLE_MS,
  messageIn,
  refusal,
  resultIn,
  SILENCE_MS,
} from "./messages.ts";
export { type MigrationRequest, type Move, type Needs, parseMigrationRequest } from "./migration-messages.ts";
export {
  callBackRequest,
  type GuestReport,
  linkEnvelope,
  linkOpening,
  pollRequest,
  pollResponse,
  transferIntroduction,
} from "./mirror-messages.ts";
export { listenForNbd, type NbdEndpoint, NbdProbe, nbdEndpoint, PSK_USER, scratchExportOf } from "./nbd.ts";
export { followInvitation, PlainStreams } from "./plain-streams.ts";
export {
  type Operation,
  parseRequest,
  parseResult,
  type Report,
  type Request,
  type Result,
  reportIn,
  SENDER_GAVE_UP,
  type WireVolume,
} from "./protocol.ts";
export { type Limit, RateLimit } from "./rate-limit.ts";
export { SHUTDOWN_CHANNEL, type ShutdownProgress, shutdownProgress } from "./shutdown-messages.ts";
export { SocketReader } from "./socket-reader.ts";
export {
  type CloneUsage,
  cloneUsage,
  SYNC_CHANNEL,
  type SyncExport,
  type SyncRequest,
  syncRequest,
} from "./sync-messages.ts";
export { limitUnproven, UNPROVEN_LIMIT } from "./unauthenticated.ts";
export { answerToHello, requireVersion, VERSION } from "./version.ts";
