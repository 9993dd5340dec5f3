/** Mirrors of guests at a second site: this agent's side of docs/internals/mirror-protocol.md. */

export type { PeerNetwork } from "./network.ts";
export { NodeMirrors } from "./node-mirrors.ts";
