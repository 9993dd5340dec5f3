/**
 * The agent's side of mirroring guests to a second site; see docs/internals/mirror-protocol.md. Only the primary of the
 * current epoch may send, and a peer may write only what its ClusterPeer accepts.
 */

export type { PeerNetwork } from "./network.ts";
export { NodeMirrors } from "./node-mirrors.ts";
