/** Builds `ClusterNode.status.fence.proofReasons`: why a lost node is not proven off yet, or what proved it. Pure. */
import { CLUSTER_NODES, type ClusterNode, MANAGERS } from "../../crds/index.ts";
import { applyStatus, identityOf, type Write } from "../../lib/kube/index.ts";
import { named } from "../../lib/named.ts";
import type { CrmState, CrmView, Milliseconds, NodeState } from "./step/index.ts";

/** The minimum interval between writes of `status.fence.proofReasons`, whose text has ever-changing durations. */
const SHOWN_EVERY_MS = 2_000;
const REASONS_LIMIT = 16;
const REASON_LIMIT = 512;
const GUESTS_WAIT =
  "its guests wait, because spec.fencing.afterSuccess is None: bring the host back, or set Recover to start them elsewhere";
const WAITS_FOR_PROOF: ReadonlySet<NodeState> = new Set<NodeState>(["Unknown", "Fence", "Maintenance"]);

/**
 * Updates `status.fence.proofReasons`, the fencing progress shown to users. Each call writes one ClusterNode: if
 * several are outdated, the least recently written. No HA decision waits for this write.
 * @param triedAt node -> the time of the last attempt to write its `proofReasons`
 */
export function proofWrite(
  nodes: readonly ClusterNode[],
  state: CrmState,
  view: CrmView,
  triedAt: ReadonlyMap<string, Milliseconds>,
  now: Milliseconds,
): { readonly node: string; readonly write: Write } | undefined {
  if (!view.quorate) return undefined;
  const tried = ({ metadata }: ClusterNode) => triedAt.get(metadata.name) ?? Number.NEGATIVE_INFINITY;
  const [due] = nodes
    .filter((node) => now - tried(node) >= SHOWN_EVERY_MS)
    .filter((node) => differs(node, proofReasons(node.metadata.name, state, view)))
    .sort((a, b) => (tried(a) < tried(b) ? -1 : 1));
  if (due === undefined) return undefined;
  const reasons = proofReasons(due.metadata.name, state, view);
  // To clear `proofReasons`, omit `status.fence`: the API server refuses to apply `{}` over a filled object.
  const status = reasons.length === 0 ? {} : { fence: { proofReasons: [...reasons] } };
  const write = applyStatus(CLUSTER_NODES, { metadata: identityOf(due), status }, MANAGERS.haProof);
  return { node: due.metadata.name, write };
}

/** Why the node is or is not proven off. Empty for a corosync member, or a node that need not be fenced. */
function proofReasons(node: string, state: CrmState, view: CrmView): readonly string[] {
  const seen = named(view.nodes, node);
  const known = named(state.nodes, node)?.state;
  if (seen === undefined || seen.member || known === undefined || !WAITS_FOR_PROOF.has(known)) return [];
  const waits = seen.fence.proven && seen.guestsWait === true ? [GUESTS_WAIT] : [];
  return [...seen.fence.reasons, ...waits].slice(0, REASONS_LIMIT).map((reason) => reason.slice(0, REASON_LIMIT));
}

function differs(node: ClusterNode, wanted: readonly string[]): boolean {
  const shown = node.status?.fence?.proofReasons ?? [];
  return shown.length !== wanted.length || shown.some((reason, index) => reason !== wanted[index]);
}
