import type { Clock } from "../lib/clock.ts";
import { type KubeApi, LeaderElection } from "../lib/kube/index.ts";
import type { Logger } from "../lib/log.ts";

/**
 * The default namespace of the Lease for leader election. All installations of Quorate in a Kubernetes cluster share
 * this Lease: a leader reconciles all namespaces, so two leaders would keep overwriting each other's writes.
 */
export const ELECTION_NAMESPACE = "kube-system";

export interface ElectionParts {
  readonly client: KubeApi;
  readonly clock: Clock;
  readonly log: Logger;
  /** This replica's pod name. */
  readonly identity: string;
  /** The namespace in which Quorate is installed. */
  readonly releaseNamespace: string;
  readonly electionNamespace: string;
  /** Returns a number in [0, 1), to jitter the timing of the leader election. */
  readonly random?: () => number;
}

/** Elects one leading controller replica for the whole Kubernetes cluster. The other replicas log who leads. */
export function controllersElection({ releaseNamespace, electionNamespace, ...parts }: ElectionParts): LeaderElection {
  const { log, identity } = parts;
  return new LeaderElection({
    ...parts,
    namespace: electionNamespace,
    name: "quorate-controllers",
    identity: `${releaseNamespace}/${identity}`,
    onFollow: (leader) => {
      const [namespace] = leader.split("/");
      if (namespace === releaseNamespace) return log.info({ leader }, "on standby: another replica leads");
      log.warn(
        { leader },
        `on standby: the controllers in namespace "${namespace}" lead. Quorate is installed there and in "${releaseNamespace}", and a Kubernetes cluster ` +
          "needs one installation: uninstall one of the two",
      );
    },
  });
}
