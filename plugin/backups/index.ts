export { addBackups, startBackup } from "./command.ts";
