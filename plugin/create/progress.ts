/** Derives the progress of a guest's creation from its objects. Pure. */
import { findCondition, type Guest, type GuestImage, type HAResource, type ReplicationJob } from "../../crds/index.ts";
import { progressText } from "../shared/age.ts";
import { obstacleOf } from "../shared/obstacle.ts";
import type { Request } from "./objects.ts";

export interface Seen {
  readonly guest: Guest;
  readonly image: GuestImage | undefined;
  readonly resource: HAResource | undefined;
  readonly jobs: readonly ReplicationJob[];
}

export interface Step {
  readonly name: "node" | "image" | "disks" | "start" | "copies" | "address";
  /** The state of one stage of a guest's creation. Failed means that it cannot complete without an administrator. */
  readonly state: "Done" | "Waiting" | "Failed";
  readonly text: string;
}

/** `create` gives up after this many failed replication runs. The first may fail because no disks exist yet. */
const FAILED_RUNS = 3;

/** The steps of creating a guest, in order of completion. */
export function stepsOf(request: Pick<Request, "copies" | "bridge" | "address" | "guestAgent">, seen: Seen): Step[] {
  const learnsAddress = request.address !== undefined || (request.bridge !== undefined && request.guestAgent);
  return [
    node(seen),
    ...(seen.image === undefined ? [] : [image(seen.image, seen.guest)]),
    disks(seen),
    start(seen),
    ...(request.copies === 0 ? [] : [copies(seen, request.copies)]),
    ...(learnsAddress ? [address(seen)] : []),
  ];
}

function node({ guest }: Seen): Step {
  const text = guest.status?.nodeName;
  if (text !== undefined) return { name: "node", state: "Done", text };
  return { name: "node", state: "Waiting", text: obstacleOf(guest) ?? "being chosen" };
}

function image({ metadata, status }: GuestImage, guest: Guest): Step {
  const here = status?.nodes?.find(
    ({ name, observedGeneration }) => name === guest.status?.nodeName && observedGeneration === metadata.generation,
  );
  // If the guest has disks, its image was fetched, even if the node has since deleted its copy of the image.
  if (here?.state === "Ready" || hasDisks(guest)) return { name: "image", state: "Done", text: metadata.name };
  const text = `${metadata.name}: ${here?.message ?? here?.state ?? "waiting for the node"}`;
  return { name: "image", state: here?.state === "Failed" ? "Failed" : "Waiting", text };
}

function disks(seen: Seen): Step {
  const { guest } = seen;
  const text = (guest.spec.volumes ?? []).map((each) => `${each.name}, ${each.size} on ${each.storageName}`).join("; ");
  if (hasDisks(guest)) return { name: "disks", state: "Done", text };
  return trouble(seen) ?? { name: "disks", state: "Waiting", text: `creating ${text}` };
}

function start(seen: Seen): Step {
  const { guest } = seen;
  if (guest.status?.state === "Running") return { name: "start", state: "Done", text: `on ${guest.status.nodeName}` };
  return trouble(seen) ?? { name: "start", state: "Waiting", text: "starting" };
}

/** What blocks a new guest's start. Only the HAResource state Error counts as failed: until then, HA retries. */
function trouble({ guest, resource }: Seen): Step | undefined {
  const { state, message, result } = resource?.status ?? {};
  if (state === "Error") return { name: "start", state: "Failed", text: message ?? result?.message ?? state };
  // Do not show ImageNotReady as blocking the start, because fetching the GuestImage has its own progress line.
  const text = findCondition(guest, "Ready")?.reason === "ImageNotReady" ? undefined : obstacleOf(guest);
  return text === undefined ? undefined : { name: "start", state: "Waiting", text };
}

function copies({ jobs }: Seen, wanted: number): Step {
  const targetOf = ({ spec, status }: ReplicationJob) => status?.targetNodeName ?? spec.targetNodeName;
  const done = jobs.filter(({ status }) => status?.lastSyncTime !== undefined);
  if (done.length >= wanted) return { name: "copies", state: "Done", text: `on ${done.map(targetOf).join(", ")}` };
  const open = jobs.filter((job) => !done.includes(job));
  const texts = open.map((job) => {
    const { progress } = job.status ?? {};
    const ready = findCondition(job, "Ready");
    const problem = ready?.status === "False" ? ready.message : "starting";
    return `to ${targetOf(job)}: ${progress === undefined ? problem : progressText(progress)}`;
  });
  const hasFailed = open.some(({ status }) => (status?.failCount ?? 0) >= FAILED_RUNS);
  return { name: "copies", state: hasFailed ? "Failed" : "Waiting", text: texts.join("; ") || "choosing nodes" };
}

function address({ guest }: Seen): Step {
  const [text] = guest.status?.addresses ?? [];
  if (text !== undefined) return { name: "address", state: "Done", text };
  const awaited = guest.spec.container ? "DHCP" : "the machine to boot, and its guest agent to answer";
  return { name: "address", state: "Waiting", text: `waiting for ${awaited}` };
}

function hasDisks({ status }: Guest): boolean {
  return status?.volumes !== undefined || status?.state === "Running";
}
