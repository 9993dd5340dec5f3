import type { CallOptions, KubeApi } from "./client.ts";
import type { Subresource } from "./request-path.ts";
import type { Applied, KubeObject, ObjectKey, ResourceType, Written } from "./resource.ts";

/** A write to the API server, described as data. `execute` performs it. */
export type Write = ApplyWrite | PatchWrite | ObjectWrite | DeleteWrite;

export interface ApplyWrite<T extends KubeObject = KubeObject> {
  readonly verb: "apply" | "applyStatus";
  readonly type: ResourceType<T>;
  readonly object: Applied<T>;
  /** The field manager, which afterwards owns exactly the fields in `object`. */
  readonly manager: string;
}

/** A merge patch, for fields that several components write in turn. */
export interface PatchWrite {
  readonly verb: "patch";
  readonly type: ResourceType;
  readonly key: ObjectKey;
  /** The JSON merge patch. If it includes a uid or resourceVersion, it applies only to that object or revision. */
  readonly change: object;
  /** Other writers' fields that the patch repeats unchanged, because a merge patch replaces a whole list. */
  readonly repeats?: readonly string[];
  readonly manager: string;
  readonly subresource?: Subresource;
}

export interface ObjectWrite<T extends KubeObject = KubeObject> {
  /** `replace` fails unless the object's resourceVersion is still current. */
  readonly verb: "create" | "replace";
  readonly type: ResourceType<T>;
  readonly object: Written<T>;
  readonly manager: string;
}

interface DeleteWrite {
  readonly verb: "delete";
  readonly type: ResourceType;
  readonly key: ObjectKey;
  /** If set, the object is deleted only if it has this uid. */
  readonly uid?: string;
}

/** A forced server-side apply, which takes over other managers' fields. Only for fields that `manager` should own. */
export function apply<T extends KubeObject>(type: ResourceType<T>, object: Applied<T>, manager: string): ApplyWrite<T> {
  return { verb: "apply", type, object, manager };
}

/** Like `apply`, for the status subresource. */
export function applyStatus<T extends KubeObject>(
  type: ResourceType<T>,
  object: Applied<T>,
  manager: string,
): ApplyWrite<T> {
  return { verb: "applyStatus", type, object, manager };
}

export function patch(
  type: ResourceType,
  { name, namespace }: ObjectKey,
  change: object,
  manager: string,
  subresource?: Subresource,
): PatchWrite {
  const key = { name, ...(namespace === undefined ? {} : { namespace }) };
  return { verb: "patch", type, key, change, manager, ...(subresource === undefined ? {} : { subresource }) };
}

export function create<T extends KubeObject>(
  type: ResourceType<T>,
  object: Written<T>,
  manager: string,
): ObjectWrite<T> {
  return { verb: "create", type, object, manager };
}

/** A compare-and-swap update. @param object the modified object, with the resourceVersion that was read */
export function replace<T extends KubeObject>(
  type: ResourceType<T>,
  object: Written<T>,
  manager: string,
): ObjectWrite<T> {
  return { verb: "replace", type, object, manager };
}

/** Deletes exactly this object. A newer object of the same name stays. */
export function remove(type: ResourceType, { metadata: { name, namespace, uid = "" } }: KubeObject): Write {
  return { verb: "delete", type, key: { name, ...(namespace === undefined ? {} : { namespace }) }, uid };
}

type Writer = Pick<KubeApi, "apply" | "applyStatus" | "mergePatch" | "create" | "replace" | "delete">;

/** Performs a write of any kind. @returns the object after a server-side apply. @throws ApiError */
export async function execute(
  client: Writer,
  write: Write,
  options: CallOptions = {},
): Promise<KubeObject | undefined> {
  switch (write.verb) {
    case "apply":
    case "applyStatus":
      return executeApply(client, write, options);
    case "patch": {
      const { type, key, change, manager, subresource } = write;
      const how = { ...options, fieldManager: manager, ...(subresource === undefined ? {} : { subresource }) };
      await client.mergePatch(type, key, change, how);
      return;
    }
    case "create":
    case "replace":
      await client[write.verb](write.type, write.object, { ...options, fieldManager: write.manager });
      return;
    case "delete":
      await client.delete(write.type, write.key, {
        ...options,
        ...(write.uid === undefined ? {} : { uid: write.uid }),
      });
  }
}

/** Performs a forced server-side apply, and returns the updated object. @throws ApiError */
export async function executeApply<T extends KubeObject>(
  client: Pick<KubeApi, "apply" | "applyStatus">,
  { verb, type, object, manager }: ApplyWrite<T>,
  options: CallOptions = {},
): Promise<T> {
  return client[verb](type, object, { ...options, fieldManager: manager, force: true });
}
