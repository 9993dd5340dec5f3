/** The LXC driver. Each container runs in a systemd unit that outlives the agent, and that only the agent starts. */
export { ContainerDriver, type ContainerOptions } from "./container.ts";
export { lxcVersion } from "./lxc.ts";
export { CONTAINER, idMapOf } from "./shape.ts";
