/** A deliberate deviation of Quorate from the final state that an HA conformance scenario expects. */
export interface Difference {
  readonly why: string;
  /** Scenario -> guest -> its final state in Quorate, such as "Started on node1, runs on node1". */
  readonly ends: Readonly<Record<string, Readonly<Record<string, string>>>>;
}

export const DIFFERENCES: readonly Difference[] = [
  {
    why: "A guest that is ignored keeps its HAResource, whose state says so.",
    ends: {
      "service-ignore1": {
        "vm:103": "Ignored on node3, runs on node3",
      },
      "service-ignore3": {
        "vm:103": "Ignored on node3, runs nowhere",
      },
    },
  },
  {
    why: "A move that is asked for while HA is being disarmed is a Migration object. It waits until HA is armed, and is not dropped.",
    ends: {
      "disarm-fence2": {
        "vm:101": "Started on node3, runs on node3",
      },
      "disarm-relocate1": {
        "vm:101": "Started on node2, runs on node2",
      },
    },
  },
  {
    why: "A guest that was bound to another node by hand may still run on the old one, which also has its newest data. A person must decide.",
    ends: {
      "disarm-ignored2": {
        "vm:103": "Error on node1, runs nowhere",
      },
      "disarm-maintenance3": {
        "vm:103": "Error on node2, runs nowhere",
      },
      "manual-migrate-ignored1": {
        "vm:103": "Error on node1, runs nowhere",
      },
    },
  },
  {
    why: "Nothing is begun on a locked guest. It waits for the end of the lock, and does not use up its restarts.",
    ends: {
      "locked-service2": {
        "vm:103": "Started on node1, runs nowhere",
      },
    },
  },
  {
    why: "A host that shuts down with the policy Failover gives its Lease back, so its guests are recovered before it has rebooted.",
    ends: {
      "shutdown-policy1": {
        "vm:103": "Started on node1, runs on node1",
      },
    },
  },
  {
    why: "The balance waits for new loads after a move, and does not move the same guest again when the loads swing back.",
    ends: {
      "crs-dynamic-auto-rebalance-topsis3": {
        "vm:105": "Started on node2, runs on node2",
        "vm:106": "Started on node1, runs on node1",
      },
    },
  },
  {
    why: "Balancing has rounds of 10 s, not 20 s, and moves guests by a restart. So it acts sooner, and may choose other moves.",
    ends: {
      "crs-dynamic-auto-rebalance-topsis3": {
        "vm:107": "Started on node1, runs on node1",
      },
      "crs-dynamic-auto-rebalance3": {
        "vm:103": "Started on node2, runs on node2",
        "vm:104": "Started on node3, runs on node3",
        "vm:105": "Started on node2, runs on node2",
        "vm:106": "Started on node1, runs on node1",
      },
      "crs-dynamic-auto-rebalance4": {
        "vm:105": "Started on node2, runs on node2",
      },
    },
  },
];
