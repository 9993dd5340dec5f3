/** The interface through which mirrors reach peer sites. The simulator implements it without sockets. */
import type { GuestMirror } from "../../crds/index.ts";
import type { ReplicationTarget } from "../replication/jobs/index.ts";
import type { Link, Links } from "./link/index.ts";
import type { Receiver } from "./receiver.ts";

export type QueryLink = Pick<Link, "peer" | "node" | "ask">;

export interface Peers extends Pick<Links, "keep" | "failureOf" | "close"> {
  of(peer: string): QueryLink[];
  /** A client for replicating the mirrored guest to `node`, a node of the peer. */
  target(mirror: GuestMirror, node: string): ReplicationTarget;
}

export type PeerNetwork = (ends: {
  readonly answer: (from: Pick<Link, "peer">, op: string, body: unknown) => Promise<unknown>;
  readonly onChange: (peer: string) => void;
  readonly requests: Receiver["requests"];
}) => Peers;
