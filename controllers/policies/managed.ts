/** Creates, recognizes and updates the objects that policies generate. Pure. */
import { isDeepStrictEqual } from "node:util";
import { MANAGERS, POLICY_LABEL, POLICY_SETTINGS_ANNOTATION } from "../../crds/index.ts";
import { create, type KubeObject, patch, type ResourceType, type Write, type Written } from "../../lib/kube/index.ts";
import type { Policy } from "./claims.ts";

/** The spec fields that a policy sets on its generated objects. */
export type Settings = Readonly<Record<string, unknown>>;

type ManagedObject = KubeObject & { readonly spec: object };

/** Whether a policy generated the object. Policies change no other objects. */
export function isManaged({ metadata }: KubeObject): boolean {
  return metadata.labels?.[POLICY_LABEL] !== undefined;
}

/** The policy in the object's `ownerReferences`. Undefined if that policy is gone, or the object was orphaned. */
export function ownerOf<P extends Policy>({ metadata }: KubeObject, policies: readonly P[]): P | undefined {
  return policies.find((policy) => metadata.ownerReferences?.some(({ uid }) => uid === policy.metadata.uid));
}

/** Creates an object that a policy owns. Its spec is the policy's `settings` plus the object-specific fields `own`. */
export function createManaged<T extends ManagedObject>(
  type: ResourceType<T>,
  name: string,
  policy: Policy,
  settings: Settings,
  own: Settings = {},
): Write {
  const { namespace = "" } = policy.metadata;
  const object = { metadata: { name, namespace, ...marks(policy, settings) }, spec: { ...settings, ...own } };
  return create(type, object as unknown as Written<T>, MANAGERS.policies);
}

/**
 * Updates a generated object to its policy's settings, and makes that policy its owner. A field that a user has edited
 * is left alone until it is set back to the policy's value.
 * @param annotations the annotations to remove
 * @returns undefined if there is nothing to change
 */
export function follow<T extends ManagedObject>(
  type: ResourceType<T>,
  object: T,
  policy: Policy,
  settings: Settings,
  annotations: readonly string[] = [],
): Write | undefined {
  const { metadata } = object;
  const written = writtenTo(object);
  const spec = changesOf(object.spec as Settings, written, settings);
  const outdated = annotations.filter((name) => metadata.annotations?.[name] !== undefined);
  const wanted = marks(policy, settings);
  const isMarked =
    metadata.labels?.[POLICY_LABEL] === policy.metadata.name &&
    ownerOf(object, [policy]) !== undefined &&
    isDeepStrictEqual(written, settings);
  if (isMarked && outdated.length === 0 && Object.keys(spec).length === 0) return undefined;
  const { uid, resourceVersion } = metadata;
  const cleared = Object.fromEntries(outdated.map((name) => [name, null]));
  const marked = { ...wanted, annotations: { ...wanted.annotations, ...cleared } };
  return patch(type, metadata, { metadata: { uid, resourceVersion, ...marked }, spec }, MANAGERS.policies);
}

function marks({ apiVersion, kind, metadata: { name, uid = "" } }: Policy, settings: Settings) {
  return {
    labels: { [POLICY_LABEL]: name },
    annotations: { [POLICY_SETTINGS_ANNOTATION]: JSON.stringify(settings) },
    ownerReferences: [{ apiVersion, kind, name, uid, controller: true }],
  };
}

/** The settings that a policy last wrote to the object. */
function writtenTo({ metadata }: KubeObject): Settings {
  try {
    const written: unknown = JSON.parse(metadata.annotations?.[POLICY_SETTINGS_ANNOTATION] ?? "{}");
    return isObject(written) ? written : {};
  } catch {
    return {};
  }
}

/** A merge patch that updates a generated object's spec to its policy's settings, except fields that a user edited. */
function changesOf(spec: Settings, written: Settings, wanted: Settings): Settings {
  const names = [...new Set([...Object.keys(written), ...Object.keys(wanted)])];
  const outdated = names.filter(
    (name) => isDeepStrictEqual(spec[name], written[name]) && !isDeepStrictEqual(spec[name], wanted[name]),
  );
  return Object.fromEntries(outdated.map((name) => [name, difference(spec[name], wanted[name])]));
}

/** The merge patch that turns one value into the other. */
function difference(from: unknown, to: unknown): unknown {
  if (to === undefined) return null;
  if (!isObject(from) || !isObject(to)) return to;
  const names = [...new Set([...Object.keys(from), ...Object.keys(to)])];
  const differing = names.filter((name) => !isDeepStrictEqual(from[name], to[name]));
  return Object.fromEntries(differing.map((name) => [name, difference(from[name], to[name])]));
}

function isObject(value: unknown): value is Settings {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}
