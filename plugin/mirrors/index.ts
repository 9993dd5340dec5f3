export { addMirrors } from "./mirror-command.ts";
export { addPeers } from "./peer-command.ts";
export { addPromoting } from "./promote-command.ts";
