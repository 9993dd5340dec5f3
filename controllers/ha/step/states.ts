/** The API's state types that HA decisions use. */
export type { DecidedState, DisarmMode, NodeState, RequestedState } from "../../../crds/index.ts";

/** How a guest changes node: `live` keeps it running where its driver can, `restart` stops it, moves it, starts it. */
export type MoveMode = "live" | "restart";
