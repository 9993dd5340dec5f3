/** Chooses the one cluster that this host serves. The host stays in it until its ClusterNode is deleted. */
export { HostAssignment } from "./host-assignment.ts";
