/** The checks of a host and its network before it joins the corosync cluster. They change nothing on the host. */
export { Prechecks } from "./prechecks.ts";
