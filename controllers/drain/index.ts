/** Maps kubectl cordon and drain to host maintenance. A drain waits until no guest runs on the host. */
export { runDrain } from "./controller.ts";
export { remainingOn, remainingText } from "./remaining.ts";
