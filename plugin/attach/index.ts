export { type AttachFlags, addAttachFlags, attachBackup, attachPoint, attachSnapshot } from "./sources.ts";
