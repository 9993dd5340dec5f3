import { isDeepStrictEqual } from "node:util";
import { agentManager } from "../../crds/index.ts";
import type { Applied, KubeApi, KubeObject, ResourceType } from "../../lib/kube/index.ts";
import { applyStatus, ConflictError, executeApply, identityOf } from "../../lib/kube/index.ts";

interface WriteOptions {
  /** This field manager's status fields as last observed. If they equal the new ones, nothing is written. */
  readonly current?: unknown;
  /** The field manager; `quorate-agent-<node>` by default. A value that starts with `/` is appended to the default. */
  readonly manager?: string;
  /** Fail with a conflict unless the object still has this revision. */
  readonly resourceVersion?: string | undefined;
  readonly signal?: AbortSignal;
}

/**
 * Writes a status by server-side apply, which removes the field manager's omitted fields. The API server ignores the
 * uid in a status apply, so only `resourceVersion` guards against a recreated object. @returns the updated object
 */
export async function writeStatus<T extends KubeObject & { status?: unknown }>(
  { client, node }: { readonly client: Pick<KubeApi, "apply" | "applyStatus">; readonly node: string },
  type: ResourceType<T>,
  object: T,
  status: NonNullable<T["status"]>,
  { current, manager = "", resourceVersion, signal }: WriteOptions = {},
): Promise<T> {
  if (isDeepStrictEqual(status, current)) return object;
  const metadata = { ...identityOf(object), ...(resourceVersion !== undefined && { resourceVersion }) };
  const owner = manager === "" || manager.startsWith("/") ? agentManager(node) + manager : manager;
  return executeApply(client, applyStatus(type, { metadata, status } as Applied<T>, owner), signal && { signal });
}

const MAX_ATTEMPTS = 5;

/**
 * Applies status fields, but never to a recreated object of the same name. Use it for claims such as "the disks are
 * complete", which would be false for the new object.
 * @param options.applies whether the status is still valid for an object that has changed meanwhile
 * @throws ConflictError if the object was deleted, or keeps changing
 */
export async function writeStatusByUid<T extends KubeObject & { status?: unknown }>(
  context: { readonly client: Pick<KubeApi, "apply" | "applyStatus" | "get">; readonly node: string },
  type: ResourceType<T>,
  object: T,
  status: NonNullable<T["status"]>,
  { applies, ...options }: Omit<WriteOptions, "resourceVersion"> & { readonly applies?: (latest: T) => boolean } = {},
): Promise<T> {
  const { uid, ...key } = identityOf(object);
  let { resourceVersion } = object.metadata;
  for (let attempt = 1; ; attempt++) {
    try {
      return await writeStatus(context, type, object, status, { ...options, resourceVersion });
    } catch (error) {
      const mayRetry = error instanceof ConflictError && attempt < MAX_ATTEMPTS;
      const latest = mayRetry ? await context.client.get(type, key) : undefined;
      if (latest === undefined || latest.metadata.uid !== uid || applies?.(latest) === false) throw error;
      resourceVersion = latest.metadata.resourceVersion;
    }
  }
}

/** Changes only the given fields, for a status that several components write in turn. `null` removes a field. */
export async function patchStatus(
  { client, node }: { readonly client: Pick<KubeApi, "mergePatch">; readonly node: string },
  type: ResourceType,
  object: KubeObject,
  status: object,
  { resourceVersion }: Pick<WriteOptions, "resourceVersion"> = {},
): Promise<void> {
  const { uid, ...key } = identityOf(object);
  const metadata = { uid, ...(resourceVersion !== undefined && { resourceVersion }) };
  await client.mergePatch(type, key, { metadata, status }, { fieldManager: agentManager(node), subresource: "status" });
}
