/** Which cluster this host serves. The only way in. */
export { HostAssignment } from "./host-assignment.ts";
