/**
 * Rolls out the desired corosync.conf to a running cluster, in small changes. Every member must load one change before
 * the next is published. Pure.
 *
 * These rules keep quorum safe while nodes run different versions of the file:
 * - A node joins and leaves without a vote, and votes change by one at a time. So any majorities of the old and the new
 *   configuration have a node in common, and a failed join or removal cannot end the quorum. The exception is
 *   `removeLostNodes`, for hosts that are confirmed to stay off.
 * - Changes require a quorate membership, except before the cluster is first quorate, for a quorum override, and to
 *   reconnect hosts whose addresses have changed.
 * - A node that has not loaded the current version blocks the rollout for as long as it is a member.
 */
import { counted } from "../counted.ts";
import { type CorosyncConfig, normalize, sameConfig, successor } from "./corosync-config.ts";
import { configOf, isComplete } from "./declared-config.ts";
import { type Change, nextChange } from "./rollout-changes.ts";
import { beginRotation, continueRotation } from "./rollout-key.ts";
import { removeLostNodes } from "./rollout-lost-nodes.ts";
import { reconnect, waitForQuorum } from "./rollout-reconnect.ts";
import { newestVersion, recover } from "./rollout-recovery.ts";
import {
  type Decision,
  type Desired,
  FORMING_PATIENCE_MS,
  FORMING_SETTLE_MS,
  LOAD_DEADLINE_MS,
  type Observed,
  type Published,
  type Step,
} from "./rollout-types.ts";

export function decideRollout(published: Published | undefined, desired: Desired, observed: Observed): Decision {
  const decision = decide(published, desired, observed);
  const { publish } = decision;
  if (published?.key === undefined || publish === undefined || publish.key !== undefined) return decision;
  return { ...decision, publish: { ...publish, key: published.key } };
}

function decide(published: Published | undefined, desired: Desired, observed: Observed): Decision {
  const recovery = recover(published, desired, observed);
  if (recovery !== undefined) return recovery;
  if (published === undefined) return form(desired, observed);
  const rotation = continueRotation(published, observed);
  if (rotation !== undefined) return rotation;
  const inSync = checkSync(published, desired, observed);
  const urgent = applyOverride(published, desired) ?? reconnect(published, desired, observed);
  if (urgent !== undefined) return urgent;
  if (observed.membership === undefined)
    return published.formed ? waitForQuorum(published.config, observed) : reform(published, desired, observed);
  if (!published.formed)
    return publishing("Formed", "the cluster is quorate for the first time", { ...published, formed: true });
  if (desired.override !== undefined) {
    const removal = inSync === undefined ? removeLostNodes(published.config, desired, observed) : undefined;
    if (removal?.config !== undefined) return apply(published, removal, observed);
    return {
      step: "Overridden",
      reason: "no other change is made while spec.quorumOverride is active, except that all lost nodes can be detached",
    };
  }
  if (inSync !== undefined) return awaitSync(published, observed, inSync);

  const waiting = published.config.nodes.find(
    (node) => !published.admitted.includes(node.name) && shouldJoin(desired, node.name),
  );
  if (waiting) {
    const admitted = [...published.admitted, waiting.name].sort();
    return publishing(
      "Join",
      `all members know ${waiting.name}, so it may start`,
      { ...published, admitted },
      waiting.name,
    );
  }
  const change = nextChange(published, desired, observed);
  const key =
    change.config === undefined && change.admitted === undefined && beginRotation(published, desired, observed);
  if (key && (key.publish !== undefined || change.step === "Stable")) return key;
  return apply(published, change, observed);
}

function apply(
  published: Published,
  { step, reason, node, admitted, config, addedLinks }: Change,
  observed: Observed,
): Decision {
  const deaf = published.config.nodes.find(
    ({ nodeId, name }) => observed.membership?.has(nodeId) && !observed.nodes.get(name)?.alive,
  );
  if (config !== undefined && deaf !== undefined) {
    const why = `the agent of ${deaf.name} is silent, but its corosync is a member and would not load the change; restart the agent, or power the host off`;
    return { step, node: deaf.name, reason: `${reason}: held, because ${why}` };
  }
  if (admitted !== undefined) return publishing(step, reason, { ...published, admitted }, node);
  if (config !== undefined)
    return publishing(step, reason, publishNext(published, normalize(config), addedLinks), node);
  return { step, reason, ...(node === undefined ? {} : { node }) };
}

function publishNext(published: Published, config: CorosyncConfig, addedLinks?: readonly number[]): Published {
  const names = new Set(config.nodes.map(({ name }) => name));
  return {
    version: published.version + 1,
    config: successor(published.config, config),
    admitted: published.admitted.filter((name) => names.has(name)),
    formed: published.formed,
    before: published.config,
    ...(addedLinks === undefined ? {} : { addedLinks }),
  };
}

function publishing(step: string, reason: string, publish: Published, node?: string): Decision {
  return { step, reason, publish, ...(node === undefined ? {} : { node }) };
}

/** A leaving node returns if it is needed again, as by an adopted guest: its guests can only leave it with quorum. */
function shouldJoin(desired: Desired, name: string): boolean {
  const node = desired.nodes.find((one) => one.name === name);
  return node !== undefined && (node.leaving === undefined || node.leaving.neededBy !== undefined);
}

/** Builds the first corosync.conf. All ready nodes join at once, because there is no quorum to preserve yet. */
function form(desired: Desired, observed: Observed): Decision {
  const staying = desired.nodes.filter(({ leaving }) => leaving === undefined);
  const ready = staying.filter(({ notReady }) => notReady === undefined);
  const late = staying.find((node) => !ready.includes(node));
  if (desired.settingsHeld !== undefined) return { step: "WaitForSettings", reason: desired.settingsHeld };
  if (ready.length === 0)
    return { step: "WaitForAgents", reason: late?.notReady ?? "there is no ClusterNode; apply one for each host" };
  if (late !== undefined && observed.agentsForMs < FORMING_PATIENCE_MS) {
    return { step: "WaitForAgents", node: late.name, reason: late.notReady ?? "" };
  }
  if (desired.unnumbered !== undefined)
    return { step: "WaitForNodes", node: desired.unnumbered, reason: `${desired.unnumbered} needs an id first` };
  if (observed.declaredForMs < FORMING_SETTLE_MS)
    return { step: "WaitForNodes", reason: "a ClusterNode was just declared or deleted; more may follow" };
  const names = ready.map(({ name }) => name);
  return publishing("Form", `the cluster begins with ${names.join(", ")}`, {
    version: newestVersion(observed, [...observed.nodes.keys()]) + 1,
    config: normalize(configOf(desired, ready)),
    admitted: names.toSorted(),
    formed: false,
  });
}

/** Updates corosync.conf of a cluster that was never quorate. Edits apply at once, so mistakes can be corrected. */
function reform(published: Published, desired: Desired, observed: Observed): Decision {
  const known = new Set(published.config.nodes.map(({ name }) => name));
  const wanted = desired.nodes.filter(
    ({ name, notReady, leaving }) => leaving === undefined && (notReady === undefined || known.has(name)),
  );
  const complete = wanted.filter(({ name }) => isComplete(desired, name));
  const waiting: Step = { step: "Form", reason: "waiting for the first quorum of the nodes" };
  if (complete.length === 0 || desired.settingsHeld !== undefined)
    return { ...waiting, reason: desired.settingsHeld ?? waiting.reason };
  const config = normalize(configOf(desired, complete));
  if (!sameConfig(config, published.config)) {
    return publishing("Form", "the objects changed before the first quorum", {
      ...publishNext(published, config),
      admitted: complete.map(({ name }) => name).sort(),
    });
  }
  const behind = checkSync(published, desired, observed);
  return behind === undefined ? waiting : { ...waiting, ...behind };
}

/** Publishes the start or the end of a quorum override at once, even while another change is rolling out. */
function applyOverride(published: Published, desired: Desired): Decision | undefined {
  const wanted = desired.override?.expectedVotes;
  const { expectedVotes, ...rest } = published.config;
  if (expectedVotes === wanted) return undefined;
  const { version, config, admitted, formed } = {
    ...published,
    version: published.version + 1,
    config: normalize(wanted === undefined ? rest : { ...rest, expectedVotes: wanted }),
  };
  const reason =
    wanted === undefined ? "the quorum override has ended" : `the quorum override expects ${counted(wanted, "vote")}`;
  return publishing("Override", reason, { version, config, admitted, formed });
}

/** The first member that has not loaded the latest corosync.conf, or on which a newly added link is down. */
function checkSync(
  { config, version, admitted, addedLinks = [] }: Published,
  desired: Desired,
  observed: Observed,
): { node: string; reason: string } | undefined {
  const awaited = addedLinks.filter(
    (link) => !desired.links.some(({ number, optional }) => number === link && optional),
  );
  for (const { name, nodeId, addresses } of config.nodes) {
    const node = observed.nodes.get(name);
    const member = observed.membership?.has(nodeId) ?? false;
    if (!admitted.includes(name)) continue;
    // Do not wait for a host that is off: its agent installs the latest corosync.conf before it starts corosync.
    if (!member && !(node?.alive && node.running)) continue;
    if (node === undefined)
      return { node: name, reason: `node ${name} is a member; apply its ClusterNode, or power the host off` };
    const silent = node.alive ? "" : "its agent is silent, so restart that, or power the host off; ";
    if (node.version !== version) {
      const failed = node.loadProblem?.version === version ? node.loadProblem.message : undefined;
      const why = failed ?? `it runs version ${node.version ?? "unknown"}`;
      return { node: name, reason: `${name} has not loaded version ${version}: ${silent}${why}` };
    }
    const notUp = awaited.find(
      (link) => node.linksUp.get(link) !== addresses.find((one) => one.link === link)?.address,
    );
    if (member && notUp !== undefined && (observed.membership?.size ?? 0) > 1) {
      return { node: name, reason: `link ${notUp} of ${name} does not reach all members` };
    }
  }
  return undefined;
}

function awaitSync(published: Published, observed: Observed, behind: { node: string; reason: string }): Decision {
  const { before } = published;
  const alive = observed.nodes.get(behind.node)?.alive ?? false;
  // Revert a corosync.conf that a node has not loaded in time, unless its agent is down: a revert would not help then.
  if (before === undefined || !alive || observed.behindForMs < LOAD_DEADLINE_MS) return { step: "Load", ...behind };
  const { version, config, admitted, formed } = published;
  const names = new Set(before.nodes.map(({ name }) => name));
  return publishing(
    "Revert",
    behind.reason,
    {
      version: version + 1,
      config: successor(config, before),
      admitted: admitted.filter((name) => names.has(name)),
      formed,
      refused: { config, ...behind },
    },
    behind.node,
  );
}
