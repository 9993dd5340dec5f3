/**
 * Live migration: the protocol between a source and a target node. mechanics/ transfers disks and memory.
 * The guest never runs on both. Each side stores its phase in a file, the "mark". The source may resume the guest only
 * before it has stored `HandedOver`, and the target only afterwards.
 */
export { clusterRecords } from "./cluster-records.ts";
export { LiveMigrations } from "./live-migrations.ts";
export { MigrationMarks, namespaceWithMoves } from "./marks.ts";
export { HostMechanics } from "./mechanics/index.ts";
export type { Mechanics, MigrationRequest, Move, Needs, Offer, Route, SendOptions, Sent } from "./types.ts";
