/** What failovers left behind on this host, as objects that people can look at and decide about. */
export { RecoveryPoints } from "./recovery-points.ts";
