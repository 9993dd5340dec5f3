/** The text of a corosync.conf: one reader, which takes what corosync takes, and one writer. Pure. */
export { type ConfDescription, describeConf, isExample } from "./describe-conf.ts";
export { type Conf, type Entry, readConf, type Section } from "./read-conf.ts";
export { TUNABLE, type Tuning, tuningOf } from "./tuning.ts";
export { WRITTEN_BY_QUORATE, writeConf } from "./write-conf.ts";
