/** `kubectl quorate peer`, `mirror` and `promote`. An unplanned promotion needs confirmation that the peer is off. */
export { addMirrors } from "./mirror-command.ts";
export { addPeers } from "./peer-command.ts";
export { addPromoting } from "./promote-command.ts";
