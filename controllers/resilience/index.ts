/** Predicts whether all HA guests would run after the loss of any one host. */
export { resilienceController, toleranceOf } from "./controller.ts";
