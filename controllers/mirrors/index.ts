/** Mirrors to a second site, and their promotion. The only way in. */
export { mirrorsController } from "./controller.ts";
export { standbyCopy } from "./drill-subject.ts";
export { showMirrors } from "./metrics.ts";
