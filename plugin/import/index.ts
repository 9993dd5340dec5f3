/** `kubectl quorate import`: manifests for what other software runs. */
export { addImporting } from "./command.ts";
