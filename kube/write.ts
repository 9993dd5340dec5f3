import type { CallOptions, KubeApi } from "./client.ts";
import type { Subresource } from "./request-path.ts";
import type { Applied, KubeObject, ObjectKey, ResourceType, Written } from "./resource.ts";

/** A write to the API server, as data. It says what to write, not when or over which connection. */
export type Write = ApplyWrite | PatchWrite | ObjectWrite | DeleteWrite;

export interface ApplyWrite<T extends KubeObject = KubeObject> {
  readonly verb: "apply" | "applyStatus";
  readonly type: ResourceType<T>;
  readonly object: Applied<T>;
  /** The field manager. It owns the fields of `object`, all of them and no others. */
  readonly manager: string;
}

/** For fields that several write, one after the other. */
export interface PatchWrite {
  readonly verb: "patch";
  readonly type: ResourceType;
  readonly key: ObjectKey;
  /**
   * `null` removes a field, a list is replaced as a whole. With a uid or resourceVersion in it, the patch only applies
   * to that object or revision.
   */
  readonly change: object;
  /** Fields of other writers that it repeats unchanged, because a merge patch replaces a whole list. */
  readonly repeats?: readonly string[];
  readonly manager: string;
  readonly subresource?: Subresource;
}

export interface ObjectWrite<T extends KubeObject = KubeObject> {
  /** `replace`: only the revision that the object names is replaced. */
  readonly verb: "create" | "replace";
  readonly type: ResourceType<T>;
  readonly object: Written<T>;
  readonly manager: string;
}

interface DeleteWrite {
  readonly verb: "delete";
  readonly type: ResourceType;
  readonly key: ObjectKey;
  /** Absent: whichever object has the name. */
  readonly uid?: string;
}

/** These fields are ours by design. They are taken over from other managers. */
export function apply<T extends KubeObject>(type: ResourceType<T>, object: Applied<T>, manager: string): ApplyWrite<T> {
  return { verb: "apply", type, object, manager };
}

/** As `apply`, of the status. */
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

/** @param object as it was read, with changes */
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

/** Carries it out, whatever it is. @throws ApiError */
export async function execute(client: Writer, write: Write, options: CallOptions = {}): Promise<void> {
  switch (write.verb) {
    case "apply":
    case "applyStatus":
      await executeApply(client, write, options);
      return;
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

/** The only place that takes fields from other managers. @returns the object as it is now. @throws ApiError */
export async function executeApply<T extends KubeObject>(
  client: Pick<KubeApi, "apply" | "applyStatus">,
  { verb, type, object, manager }: ApplyWrite<T>,
  options: CallOptions = {},
): Promise<T> {
  return client[verb](type, object, { ...options, fieldManager: manager, force: true });
}
