/**
 * Serves ConsoleSessions through the relay: consoles, logs, commands, image uploads and usage graphs. Each session is
 * served at most once, and every access to a guest or an image emits an event that names the user.
 */
export { nodeConsoles } from "./node-consoles.ts";
export type { ConsoleSessions } from "./sessions.ts";
