/**
 * Risky actions of administrators: deleting and reapplying objects, editing timeouts, restoring etcd, removing a
 * finalizer, or installing Quorate again. The admission policies can refuse them.
 */
import {
  ADOPT_ANNOTATION,
  CLUSTER_NODES,
  CLUSTERS,
  GUESTS,
  HOST_OFF_ANNOTATION,
  nodeLeaseName,
} from "../crds/index.ts";
import { LEASES, leaseTerm, NAMESPACES } from "../lib/kube/index.ts";
import { administer, change, create, remove } from "./administration.ts";
import { CLUSTER, type Declared, declaredObjects, declaredService, NAMESPACE, RELEASE } from "./cluster-objects.ts";
import type { Op } from "./scenario.ts";
import type { Stage } from "./stage.ts";

type Mishap = (op: Op, world: Stage) => void;

const MISHAPS: Readonly<Record<string, Mishap>> = {
  /**
   * Deletes the objects that match `kind` and `name` (default all), and applies their original manifests after
   * `seconds` (default 1). `adopt_after` seconds later, if given, lets each new Guest take over its old disks.
   */
  "objects.reapply": (op, world) => {
    const gone = declaredObjects(world.scenario).filter(
      ({ type, object }) =>
        (op.kind === undefined || type.kind === op.kind) && (op.name === undefined || object.metadata.name === op.name),
    );
    const earlier = new Set(world.api.all(GUESTS).map(({ metadata }) => metadata.uid));
    const adopt = () => {
      for (const { name, uid = "" } of world.api.all(GUESTS).map(({ metadata }) => metadata))
        if (!earlier.has(uid) && gone.some(({ object }) => object.metadata.name === name))
          change(world, GUESTS, name, { metadata: { uid, annotations: { [ADOPT_ANNOTATION]: uid } } });
    };
    for (const { type, object } of gone) {
      if (type.kind === "Cluster") consent(world);
      remove(world, type, object.metadata.name);
    }
    world.time.after(Number(op.seconds ?? 1) * 1000, () => {
      for (const { type, object } of gone) applyAgain(world, { type, object });
      if (op.adopt_after !== undefined) world.time.after(Number(op.adopt_after) * 1000, adopt);
    });
  },
  /** Applies the original manifests of a guest, its HAResource, its jobs and its policies again. */
  "guest.apply": ({ service }, world) => {
    for (const declared of manifestsOf(String(service), world)) applyAgain(world, declared);
  },
  /** Mistypes the values of all labels of the Guest or, without `wrong`, corrects them. */
  "guest.label": ({ service, wrong }, world) => {
    const own = manifestsOf(String(service), world)[0]?.object.metadata.labels ?? {};
    const labels = wrong === true ? Object.fromEntries(Object.keys(own).map((key) => [key, "typo"])) : own;
    change(world, GUESTS, String(service), { metadata: { labels } });
  },
  /** Confirms that a recreated Cluster may take over the running hosts, as `kubectl quorate adopt` does. */
  "cluster.adopt": (_op, world) => {
    const uid = world.api.peek(CLUSTERS, { namespace: NAMESPACE, name: CLUSTER })?.metadata.uid;
    if (uid !== undefined)
      change(world, CLUSTERS, CLUSTER, { metadata: { uid, annotations: { [ADOPT_ANNOTATION]: uid } } });
  },
  /** Removes a ClusterNode's finalizers, as an administrator might when bound guests block its deletion. */
  "finalizer.strip": (op, world) => change(world, CLUSTER_NODES, String(op.node), { metadata: { finalizers: [] } }),
  /** Recreates a ClusterNode with another node id, while its corosync keeps the old one. */
  "node.remake": (op, world) => {
    const [declared] = declaredObjects(world.scenario).filter(
      ({ type, object }) => type.kind === "ClusterNode" && object.metadata.name === op.node,
    );
    if (declared === undefined) return;
    const { spec } = declared.object as unknown as { spec: object };
    const object = { ...declared.object, spec: { ...spec, nodeId: Number(op.id ?? 99) } };
    remove(world, CLUSTER_NODES, String(op.node));
    change(world, CLUSTER_NODES, String(op.node), { metadata: { finalizers: [] } });
    world.time.after(Number(op.seconds ?? 1) * 1000, () => applyAgain(world, { ...declared, object }));
  },
  /** A user confirms that the host is powered off, as with `kubectl quorate confirm-off`. */
  "node.confirm-off": ({ node }, world) => {
    const lease = world.api.peek(LEASES, { namespace: NAMESPACE, name: nodeLeaseName(String(node)) });
    const annotations = lease && { [HOST_OFF_ANNOTATION]: leaseTerm(lease) };
    change(world, CLUSTER_NODES, String(node), { metadata: { annotations } });
  },
  "timings.set": (op, world) =>
    change(world, CLUSTERS, CLUSTER, {
      spec: {
        ...(op.token_milliseconds === undefined ? {} : { tokenMilliseconds: Number(op.token_milliseconds) }),
        ...(op.watchdog_seconds === undefined ? {} : { ha: { watchdogTimeoutSeconds: Number(op.watchdog_seconds) } }),
      },
    }),
  "votes.set": (op, world) => change(world, CLUSTER_NODES, String(op.node), { spec: { votes: Number(op.votes) } }),
  /** Edits `initialNodeName`, in a mistaken attempt to move the guest. */
  "guest.bind": (op, world) =>
    change(world, GUESTS, String(op.service), { spec: { initialNodeName: String(op.node) } }),
  "store.backup": (_op, world) => {
    world.restore = world.api.backup();
  },
  /** Restores etcd from the last backup, if there is one. The administrator later removes each lock that it brings back. */
  "store.restore": (_op, world) => {
    const locked = world.lockedServices();
    world.restore?.();
    const restored = world.api.all(CLUSTERS)[0]?.status?.config?.version ?? 0;
    if (Math.max(...world.corosync.versions.values()) > restored) world.env("config.erased", {});
    for (const service of world.lockedServices().filter((name) => !locked.includes(name)))
      world.time.after(30_000, () => administer({ op: "service.unlock", service }, world));
  },
  /** Deletes the namespace. Its objects disappear in random order, beginning with the kind `first` if given. */
  "namespace.delete": (op, world) => {
    const key = { name: NAMESPACE };
    const mark = { metadata: { annotations: { "quorate.dev/allow-deletion": NAMESPACE }, finalizers: ["kubernetes"] } };
    world.admin.mergePatch(NAMESPACES, key, mark, { fieldManager: "kubectl" }).catch(() => undefined);
    world.admin.delete(NAMESPACES, key).catch(() => undefined);
    world.api.deleteAll(NAMESPACE, (kind) => (kind === op.first ? 0 : world.random.between(op.first ? 0.6 : 0, 1)));
  },
  /** Deletes the controllers and the objects in their namespace, and reinstalls them after `seconds` (default 5). */
  "release.reinstall": (op, world) => {
    for (const pod of world.pods) pod.kill();
    world.api.deleteAll(RELEASE, () => 0);
    world.time.after(Number(op.seconds ?? 5) * 1000, () => {
      for (const pod of world.pods) pod.start();
    });
  },
  /** Installs a second release of the controllers in another namespace, while the first keeps running. */
  "release.second": (_op, world) => world.installAgain(),
};

/** Performs a scenario operation if it is a risky action, such as an etcd restore. @returns whether it was one */
export function mishap(op: Op, world: Stage): boolean {
  const happens = Object.hasOwn(MISHAPS, op.op) ? MISHAPS[op.op] : undefined;
  happens?.(op, world);
  return happens !== undefined;
}

/** Sets the annotation that the admission policy requires before a Cluster in use is deleted. */
function consent(world: Stage): void {
  change(world, CLUSTERS, CLUSTER, { metadata: { annotations: { "quorate.dev/allow-deletion": CLUSTER } } });
}

/** The Guest and the objects that belong to it. */
function manifestsOf(name: string, { scenario }: Stage): Declared[] {
  const service = scenario.services[name];
  return service === undefined ? [] : declaredService(scenario, name, service);
}

/** Creates the object or updates its spec, as `kubectl apply` does. */
function applyAgain(world: Stage, { type, object }: Declared): void {
  if (world.api.peek(type, object.metadata) === undefined) create(world, type, object);
  else change(world, type, object.metadata.name, { spec: (object as unknown as { spec: object }).spec });
}
