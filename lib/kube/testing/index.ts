/** Test helpers for `lib/kube/` and the code that uses it. */
export { errorOfAnswer } from "../api-errors.ts";
export { ManualClock } from "./manual-clock.ts";
