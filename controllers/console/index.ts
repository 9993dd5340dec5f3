/** Deletes abandoned and expired ConsoleSessions. */
export { consoleController } from "./controller.ts";
