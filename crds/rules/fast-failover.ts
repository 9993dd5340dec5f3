/** The fast failover profile: the shortest token and watchdog timeout that a Cluster's spec accepts. */
export const FAST_FAILOVER = { tokenMilliseconds: 1000, ha: { watchdogTimeoutSeconds: 5 } } as const;
