export { runDrain } from "./controller.ts";
export { remainingOn, remainingText } from "./remaining.ts";
