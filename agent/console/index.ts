/** Consoles, their logs and uploads of images: what users open on this host through the relay. */
export { nodeConsoles } from "./node-consoles.ts";
export type { ConsoleSessions } from "./sessions.ts";
