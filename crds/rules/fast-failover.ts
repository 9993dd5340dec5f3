/** The fast failover profile: the shortest corosync token and watchdog timeouts that a Cluster's spec accepts. */
export const FAST_FAILOVER = { tokenMilliseconds: 1000, ha: { watchdogTimeoutSeconds: 5 } } as const;
