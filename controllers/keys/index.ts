/** Stores cluster keys in Secrets of the release namespace, without overwriting concurrent changes. */
export { isMoved, type Keys, readKeys, writeKeys } from "./keys.ts";
