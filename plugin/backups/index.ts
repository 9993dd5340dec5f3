/** `kubectl quorate backup`. The commands only read and write objects; the agents access the stores. */
export { addBackups, startBackup } from "./command.ts";
