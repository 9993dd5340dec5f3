/** Creates a new guest's Kubernetes objects, and rolls them back if one of them fails. */
import { byAge, CLUSTER_NODES, CLUSTERS, GUEST_IMAGES, HA_POLICIES, REPLICATION_POLICIES } from "../../crds/index.ts";
import { classify, QuorateError } from "../../lib/errors.ts";
import {
  ConflictError,
  ForbiddenError,
  type KubeApi,
  type KubeObject,
  type ResourceType,
  UnreachableError,
} from "../../lib/kube/index.ts";
import { AS_PLUGIN } from "../shared/field-manager.ts";
import type { CreateContext } from "./checks.ts";
import { GUEST_LABEL, type NewObject } from "./objects.ts";

/** Reads the objects against which a new guest is validated. @throws QuorateError NoCluster */
export async function readCreateContext(client: Pick<KubeApi, "list">, namespace: string): Promise<CreateContext> {
  const all = async <T extends KubeObject>(type: ResourceType<T>) => (await client.list(type, { namespace })).items;
  const [clusters, nodes, images, haPolicies, replicationPolicies] = await Promise.all([
    all(CLUSTERS),
    all(CLUSTER_NODES),
    all(GUEST_IMAGES),
    all(HA_POLICIES),
    all(REPLICATION_POLICIES),
  ]);
  const [cluster] = clusters.sort(byAge);
  if (cluster !== undefined) return { cluster, nodes, images, haPolicies, replicationPolicies };
  const remedy = "name its namespace with -n, or create one (docs/how-to/cluster.md)";
  throw new QuorateError("NoCluster", `namespace "${namespace}" has no Cluster; ${remedy}`);
}

/** Validates each object with a server-side dry run. @throws QuorateError if one is rejected */
export async function validate(client: Pick<KubeApi, "create">, objects: readonly NewObject[]): Promise<void> {
  // Reverse the order to validate the Guest before its supporting objects: its errors are the most informative.
  for (const { type, object } of objects.toReversed()) {
    await client.create(type, object, { ...AS_PLUGIN, dryRun: true }).catch((error: unknown) => {
      const { name, namespace } = object.metadata;
      if (error instanceof ConflictError) {
        const remedy = `choose another name, or delete it: kubectl delete ${type.plural} ${name} -n ${namespace}`;
        throw new QuorateError("NameTaken", `${type.kind} "${name}" exists; ${remedy}`);
      }
      // Add advice if admission refused the Guest for referring to a Secret that the user may not read.
      if (!(error instanceof ForbiddenError) || !/\bSecret /.test(error.message)) throw error;
      const remedy =
        "--password-stdin and --user-data need the right to create and get Secrets, which no role of Quorate has";
      throw new QuorateError("Forbidden", `${error.message}; ${remedy}`);
    });
  }
}

/** Creates the objects in order, then calls `finish`. On a failure, it deletes the objects that it created. */
export async function createAll(
  client: Pick<KubeApi, "create" | "delete">,
  objects: readonly NewObject[],
  finish?: () => Promise<void>,
): Promise<void> {
  const made: NewObject[] = [];
  try {
    for (const { type, object } of objects) made.push({ type, object: await client.create(type, object, AS_PLUGIN) });
    await finish?.();
  } catch (error) {
    const failure = classify(error);
    // Delete the objects created so far, unless the API server was unreachable. In that case the Guest may have been
    // created despite the error, and would need them.
    const isUndone = !(error instanceof UnreachableError) && (await deleteAll(client, made));
    const left = isUndone ? "nothing was created" : `some objects may exist; remove them: ${howToDelete(objects)}`;
    throw new QuorateError(failure, `${failure.message}; ${left}`, { cause: error });
  }
}

async function deleteAll(client: Pick<KubeApi, "delete">, made: readonly NewObject[]): Promise<boolean> {
  const results = await Promise.allSettled(
    made.map(({ type, object: { metadata } }) => client.delete(type, metadata, { uid: metadata.uid ?? "" })),
  );
  return results.every(({ status }) => status === "fulfilled");
}

export function howToDelete(objects: readonly NewObject[]): string {
  const { name, namespace } = objects.at(-1)?.object.metadata ?? {};
  if (objects.some(({ object }) => object.metadata.labels?.[GUEST_LABEL] === undefined))
    return `kubectl delete ${objects.map(({ type, object }) => `${type.plural}/${object.metadata.name}`).join(" ")} -n ${namespace}`;
  return `kubectl delete ${objects.map(({ type }) => type.plural).join(",")} -l ${GUEST_LABEL}=${name} -n ${namespace}`;
}
