/** Corosync is unreachable, or its answer is incomplete. */
export class CorosyncError extends Error {}

/** The host does not have corosync's libraries in the version this program knows. */
export class LibraryMissing extends Error {}
