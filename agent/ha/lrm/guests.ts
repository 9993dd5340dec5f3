import {
  type AnyResource,
  type Guest,
  guestsBoundTo,
  type HAResource,
  implicitResource,
  isDecided,
  isOnDemand,
  manualLock,
  resourcesOf,
  withoutHa,
} from "../../../crds/index.ts";
import { Memo, onceForEach } from "../../../lib/memo.ts";
import { named } from "../../../lib/named.ts";
import { withoutUndefined } from "../../../lib/without-undefined.ts";
import type { BootGuest, LrmGuestView, LrmState } from "./step/index.ts";

/** Whether a guest runs on this host, as last reported by systemd and the drivers. */
export type RunningHere = (guest: string) => boolean | "unknown";

export interface GuestsHere {
  readonly guests: Readonly<Record<string, LrmGuestView>>;
  readonly strays: readonly string[];
  /** HA guests that run here although the CRM has not yet decided where they belong. */
  readonly undecided: readonly string[];
}

/**
 * Builds a stand-in HAResource for a guest without HA. Until the CRM has written a command, the state defaults to
 * Stopped, from which the agent can apply `spec.onBoot` on its own.
 */
export function substituteResource(guest: Guest): AnyResource {
  const resource = implicitResource(guest);
  const { nodeName = "" } = guest.status ?? {};
  if (resource.status !== undefined) return resource;
  const status = { state: "Stopped", command: { uid: "", action: "None", data: { newest: true } } } as const;
  return { ...resource, status: { ...status, nodeName } };
}

/** One HAResource per guest: the real object, or a stand-in derived from the Guest if it is not under HA. */
export function effectiveResources(guests: readonly Guest[], resources: readonly HAResource[]): readonly AnyResource[] {
  return withSubstitutes(resourcesOf({ guests, resources }));
}

const withSubstitutes = onceForEach((resources: readonly AnyResource[]) =>
  Object.freeze(resources.map((each) => (each.guest ? substituteResource(each.guest) : each))),
);

/** HA guest -> its node. */
const placesOf = onceForEach(
  (resources: readonly AnyResource[]) =>
    new Map(resources.filter(({ guest }) => !guest).map(({ metadata, status }) => [metadata.name, status?.nodeName])),
);

const resourcesHere = new Memo<readonly AnyResource[]>();

/** Whether a guest without an HAResource starts when its host boots. @param resumes it ran before a cluster shutdown */
export function hasOnBoot({ spec }: Guest, resumes = false): boolean {
  return (spec.onBoot || resumes) && isOnDemand(spec.runStrategy ?? "Unset");
}

/**
 * Collects the command and the local state of each guest that belongs to this node or moves to it.
 * @param unitsHere guests that have a process on this host
 */
export function guestsHere(
  node: string,
  resources: readonly AnyResource[],
  objects: ReadonlyMap<string, Guest>,
  running: RunningHere,
  unitsHere: readonly string[],
  lastRun: (guest: string) => Pick<LrmGuestView, "failure" | "isStable"> = () => ({}),
): GuestsHere {
  const guests: Record<string, LrmGuestView> = {};
  const places = placesOf(resources);
  const isHere = ({ status }: AnyResource) => status?.nodeName === node || status?.targetNodeName === node;
  for (const resource of resourcesHere.get(resources, [node], () => resources.filter(isHere))) {
    const name = resource.metadata.name;
    const given = commandedGuest(resource, objects.get(name));
    if (given) guests[name] = { ...given, running: running(name), ...lastRun(name) };
  }
  const strays = unitsHere.filter((name) => places.has(name) && named(guests, name) === undefined);
  return { guests, strays, undecided: strays.filter((name) => [undefined, node].includes(places.get(name))) };
}

/** What the objects say about a guest. Undefined until the CRM has given it a command. */
function commandedGuest(resource: AnyResource, guest: Guest | undefined): Omit<LrmGuestView, "running"> | undefined {
  const { spec, status } = resource;
  const { state, nodeName, targetNodeName, command } = status ?? {};
  if (state === undefined || nodeName === undefined || command === undefined || !isDecided(state)) return undefined;
  return withoutUndefined({
    state,
    node: nodeName,
    target: targetNodeName,
    command: withoutUndefined({
      uid: command.uid,
      target: command.targetNodeName,
      data: command.data,
      stopTimeoutSeconds: command.timeoutSeconds,
    }),
    ...lifecycleOf(resource),
    maxRestarts: spec.maxRestarts,
    priority: spec.recoveryPriority === 0 ? undefined : spec.recoveryPriority,
    owner: guest?.status?.nodeName ?? "",
    canMoveLive: guest?.spec.machine !== undefined,
    lock: manualLock(guest),
  });
}

function lifecycleOf(resource: AnyResource): Pick<LrmGuestView, "withoutHa" | "isSettled"> {
  const strategy = withoutHa(resource);
  if (strategy === undefined) return {};
  const { command, result } = resource.status ?? {};
  const isSettled = command?.action === "None" || command?.uid === result?.uid;
  return { withoutHa: strategy, ...(isSettled && { isSettled }) };
}

/** Describes the guests that are bound to this node, so that the LRM can order their starts after a host boot. */
export function boundHere(
  node: string,
  guests: readonly Guest[],
  isUnderHa: (guest: string) => boolean,
  running: RunningHere,
  resumes?: (guest: string) => boolean,
): BootGuest[] {
  return guestsBoundTo(node, guests)
    .filter(({ metadata }) => metadata.deletionTimestamp === undefined)
    .map((guest) => {
      const {
        metadata: { name },
        spec,
        status,
      } = guest;
      return {
        id: name,
        vmid: status?.vmid ?? 0,
        ...(spec.startOrder === undefined ? {} : { order: spec.startOrder }),
        delay: spec.startDelaySeconds * 1000,
        onBoot: hasOnBoot(guest, resumes?.(name)) && !isUnderHa(name) && manualLock(guest) === undefined,
        running: running(name),
      };
    });
}

/**
 * The command results that this agent wrote before its restart, so that those commands are not repeated. Results
 * without `nodeName` are skipped: the CRM ignores them too, and waits for a new one.
 */
export function knownResults(node: string, resources: readonly HAResource[]): LrmState["done"] {
  return Object.fromEntries(
    resources.flatMap((resource) => {
      const { status } = resource;
      const result = status?.result;
      return status?.nodeName === node && result?.nodeName === node
        ? [[resource.metadata.name, { uid: result.uid, outcome: result.outcome }] as const]
        : [];
    }),
  );
}
