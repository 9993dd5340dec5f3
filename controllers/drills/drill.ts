/** One run of a FailoverTest (a drill): chooses its node, builds the guest's clone, and judges the result. Pure. */
import {
  CONSOLE_PRINTED,
  CONSOLE_TEXT_ANNOTATION,
  cloneSpec,
  DRILL_LABEL,
  dataByNode,
  type EndedDrill,
  type FailoverTest,
  findCondition,
  type Guest,
  type GuestContainer,
  networksOf,
  placedSpec,
  REQUEST_ANNOTATION,
  type RunningDrill,
  type Written,
  withoutReferences,
} from "../../crds/index.ts";
import type { CacheSnapshot } from "../runtime/index.ts";
import { clusterOf } from "../runtime/index.ts";

export type Verdict = Pick<EndedDrill, "outcome" | "reason" | "message">;

export function failed(reason: string, message: string): Verdict {
  return { outcome: "Failed", reason, message: message.slice(0, 1024) };
}

/** The failure of a FailoverTest whose guest is missing or does not suit the test's spec; otherwise undefined. */
export function unfit({ spec }: FailoverTest, guest: Guest | undefined): Verdict | undefined {
  if (guest === undefined)
    return failed("GuestNotFound", `there is no Guest "${spec.guestName}"; correct spec.guestName`);
  const { machine } = guest.spec;
  if (guest.spec.service !== undefined)
    return failed("NotSupported", `Guest "${spec.guestName}" is a service, so it has no clones`);
  if (machine?.xml !== undefined)
    return failed("NotSupported", `Guest "${spec.guestName}" has machine.xml, whose networks a clone would share`);
  if (networksOf(guest.spec).some(({ bridge }) => bridge === spec.bridge))
    return failed("BridgeInUse", `the real guest is on bridge ${spec.bridge}; name a bridge that is cut off from it`);
  if (spec.readiness.type === "GuestAgent" && machine?.agent !== "Enabled")
    return failed("NoGuestAgent", `Guest "${spec.guestName}" has no machine.agent; choose another spec.readiness`);
  return undefined;
}

/**
 * The node for a FailoverTest's clone: the one with the newest copy. A test of a backup leaves the choice to normal
 * placement, unless only some nodes reach the BackupStore.
 */
export function nodeFor(
  { spec }: FailoverTest,
  guest: Guest,
  snapshot: CacheSnapshot,
  wallMs: number,
  standbyNodes?: readonly string[],
): { nodeName?: string } | Verdict {
  const online = snapshot.nodes
    .filter((node) => findCondition(node, "AgentReady")?.status === "True")
    .map(({ metadata }) => metadata.name);
  if (spec.backupStoreName !== undefined) {
    const store = snapshot.backupStores.find(({ metadata }) => metadata.name === spec.backupStoreName);
    if (store === undefined)
      return failed("StoreMissing", `there is no BackupStore "${spec.backupStoreName}"; create it`);
    const { nodeNames = [] } = store.spec;
    const nodeName = spec.nodeName ?? nodeNames.find((name) => online.includes(name)) ?? nodeNames[0];
    return nodeName === undefined ? {} : { nodeName };
  }
  if (standbyNodes !== undefined) {
    const nodeName = standbyNodes.find((name) => online.includes(name) && name === (spec.nodeName ?? name));
    const where = spec.nodeName ?? "any node that is online";
    if (nodeName !== undefined) return { nodeName };
    return failed("NoCopy", `"${spec.guestName}" has no complete copy on ${where}; see its GuestMirror`);
  }
  const cluster = clusterOf(snapshot);
  const names = online.filter((name) => name !== guest.status?.nodeName && name === (spec.nodeName ?? name));
  const data = cluster && dataByNode(guest, names, { cluster, inventories: snapshot.inventories, wallMs });
  const [best] = [...(data ?? [])]
    .flatMap(([nodeName, of]) => ("rank" in of ? [{ nodeName, rank: of.rank }] : []))
    .sort((a, b) => Number(b.rank > a.rank) - Number(a.rank > b.rank));
  if (best !== undefined) return { nodeName: best.nodeName };
  const where = spec.nodeName ?? "any other node that is online";
  return failed("NoCopy", `Guest "${spec.guestName}" has no complete copy on ${where}; see its ReplicationJobs`);
}

export function cloneOf(
  test: FailoverTest,
  guest: Guest,
  drill: RunningDrill,
  vmid: number | undefined,
): Written<Guest> {
  const { name, namespace = "" } = test.metadata;
  const { guestName, backupStoreName: storeName, bridge, readiness } = test.spec;
  const source = storeName === undefined ? { copyOf: guestName } : { backup: { storeName, guestName } };
  const { readinessProbe: _, machine, container, ...spec } = cloneSpec(placedSpec(guest), source) ?? guest.spec;
  const { type, text, ...port } = readiness;
  const networks =
    bridge === undefined
      ? []
      : (machine?.networks ?? []).map(({ vlan: _vlan, trunk: _trunk, ...card }) => ({ ...card, bridge }));
  return {
    metadata: {
      namespace,
      name: drill.cloneName,
      labels: { [DRILL_LABEL]: name },
      // Start the FailoverTest's Guest by annotation. With `spec.runStrategy`, host maintenance would migrate it.
      annotations: {
        [REQUEST_ANNOTATION]: "Start/drill",
        ...(text !== undefined && { [CONSOLE_TEXT_ANNOTATION]: text }),
      },
    },
    spec: {
      ...spec,
      ...(vmid !== undefined && { vmid }),
      ...(drill.nodeName !== undefined && { initialNodeName: drill.nodeName }),
      ...(type !== "Console" && { readinessProbe: { type, ...port, periodSeconds: 1 } }),
      ...(machine !== undefined && { machine: { ...withoutReferences(machine), networks } }),
      ...(container !== undefined && { container: cutOff(container, bridge) }),
    },
  };
}

function cutOff({ networks = [], ...rest }: GuestContainer, bridge: string | undefined): GuestContainer {
  const own = bridge === undefined ? [] : networks.map(({ vlan: _vlan, ...network }) => ({ ...network, bridge }));
  return { ...rest, networks: own };
}

/** Whether a FailoverTest passed or failed, judging by its clone's status; undefined while that is still open. */
export function verdictOf(
  { spec }: FailoverTest,
  guest: Guest,
  clone: Guest | undefined,
  isLate: boolean,
): Verdict | undefined {
  const { readiness, timeoutSeconds } = spec;
  const { source, state, startTime, lifecycle, addresses = [] } = clone?.status ?? {};
  const ready = findCondition(clone, "Ready");
  if (source?.state === "Failed") return failed(source.reason ?? "SourceFailed", source.message ?? "");
  const isReady = readiness.type === "Console" ? !!findCondition(clone, CONSOLE_PRINTED) : ready?.status === "True";
  // Only a clone that runs on the filled disks may pass the FailoverTest.
  if (isReady && state === "Running" && source?.state === "Filled") {
    const address = readiness.address ?? addresses[0] ?? "";
    if (readiness.type === "TCP" && guest.status?.addresses?.includes(address))
      return failed(
        "AddressInUse",
        `${address} is the real guest's, which may have answered; give the clone another one`,
      );
    return { outcome: "Passed", reason: "Passed", message: "the clone became ready" };
  }
  if (startTime !== undefined && state !== "Running" && ["Stopped", "Error"].includes(lifecycle?.state ?? ""))
    return failed("NotReady", "the clone ended before it was ready: it may have crashed, or found nothing to boot");
  if (!isLate) return undefined;
  const isSilent = readiness.type === "Console" && state === "Running";
  const why = isSilent
    ? `its console has not printed ${JSON.stringify(readiness.text)}`
    : (source?.message ?? ready?.message);
  return failed("NotReady", `the clone was not ready within ${timeoutSeconds} s: ${why ?? "it was not started"}`);
}
