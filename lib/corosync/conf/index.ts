/** Parses and writes corosync.conf, without I/O. The parser accepts the same files as corosync 3.1's own. */
export { type ConfDescription, describeConf, isExample } from "./describe-conf.ts";
export { type Conf, type Entry, readConf, type Section } from "./read-conf.ts";
export { TUNABLE, type Tuning, tuningOf } from "./tuning.ts";
export { WRITTEN_BY_QUORATE, writeConf } from "./write-conf.ts";
