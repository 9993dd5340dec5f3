/** Thrown if corosync is unreachable, or its answer is incomplete. */
export class CorosyncError extends Error {}

/** Thrown if the host lacks a supported version of corosync's shared libraries. */
export class LibraryMissing extends Error {}
