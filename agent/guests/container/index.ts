/** System containers that LXC runs, each in a unit of its own. */
export { ContainerDriver, type ContainerOptions } from "./container.ts";
export { lxcVersion } from "./lxc.ts";
export { CONTAINER, idMapOf } from "./shape.ts";
