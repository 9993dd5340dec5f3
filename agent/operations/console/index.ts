/**
 * Serves ConsoleSessions, which are users' requests for a console, log, command, image upload or usage graph. Each is
 * served at most once, and every access to a guest or an image emits an event that names the user.
 */
export { nodeConsoles } from "./node-consoles.ts";
export type { ConsoleSessions } from "./sessions.ts";
