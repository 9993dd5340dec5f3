/** Stores the clusters' corosync and TLS keys in Secrets, without overwriting concurrent changes. */
export { isMoved, type Keys, readKeys, writeKeys } from "./keys.ts";
