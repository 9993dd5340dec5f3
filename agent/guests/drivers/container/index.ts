/** The LXC driver. Each container runs in its own systemd unit, which outlives the agent and only it can start. */
export { ContainerDriver, type ContainerOptions } from "./container.ts";
export { lxcVersion } from "./lxc.ts";
export { CONTAINER, idMapOf } from "./shape.ts";
