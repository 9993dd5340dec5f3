/**
 * `--attach-to`: restores one volume of a backup, snapshot or recovery point as a new volume, never over an old one.
 */
export { type AttachFlags, addAttachFlags, attachBackup, attachPoint, attachSnapshot } from "./sources.ts";
