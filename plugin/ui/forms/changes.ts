/** Describes, dry-runs and commits the object changes of a form. Nothing here deletes guest data. */
import { isDeepStrictEqual } from "node:util";
import { headOf } from "../../../crds/index.ts";
import { classify, QuorateError } from "../../../lib/errors.ts";
import { ConflictError, type KubeClient, type KubeObject, type ResourceType } from "../../../lib/kube/index.ts";
import { createAll, manifestsOf, type NewObject, validate } from "../../create/index.ts";
import { usageError } from "../../shared/failures.ts";
import { AS_PLUGIN } from "../../shared/field-manager.ts";

type Specified = KubeObject & { readonly spec?: object };

export interface Change extends NewObject {
  readonly object: Specified;
  /** The object as the form read it; undefined for a new object. */
  readonly before?: Specified;
}

/** How often a form's update is retried after a resourceVersion conflict, which any status write can cause. */
const MAX_CONFLICTS = 5;

/** Describes an edit of `before` that replaces the given spec fields (undefined removes one), and adds `labels`. */
export function edited<T extends Specified>(type: ResourceType<T>, before: T, spec: object, labels?: object): Change {
  const metadata = { ...before.metadata, ...(labels && { labels: { ...before.metadata.labels, ...labels } }) };
  return {
    type,
    before,
    object: JSON.parse(JSON.stringify({ ...before, metadata, spec: { ...before.spec, ...spec } })),
  };
}

/** Describes a form's change for the user to review: one line for a new object, or one for each edited field. */
export function linesOf({ object, before }: Change): string[] {
  const name = `${object.kind} ${object.metadata.name}`;
  if (before === undefined) return [`Create ${name}`];
  const fieldsOf = ({ spec = {}, metadata: { labels = {} } }: Specified) => new Map(leavesOf({ ...spec, labels }, ""));
  const [old, next] = [fieldsOf(before), fieldsOf(object)];
  return [...new Set([...next.keys(), ...old.keys()])]
    .filter((path) => old.get(path) !== next.get(path))
    .map((path) => `${name}, ${path}: ${old.get(path) ?? "(none)"} → ${next.get(path) ?? "(none)"}`);
}

function leavesOf(value: unknown, path: string): [string, string][] {
  if (typeof value !== "object" || value === null) return [[path, String(value)]];
  if (!Array.isArray(value))
    return Object.entries(value).flatMap(([key, each]) => leavesOf(each, path === "" ? key : `${path}.${key}`));
  return value.flatMap((item, index) => {
    const { name, ...fields } = typeof item === "object" ? item : { name: undefined };
    if (name === undefined) return leavesOf(item, `${path}[${index}]`);
    return leavesOf(Object.keys(fields).length === 0 ? "listed" : fields, `${path}[${name}]`);
  });
}

/** The changed objects as YAML for Git, without Secrets and server-set fields. */
export function yamlOf(changes: readonly Change[]): string {
  const secrets = changes.filter(({ type }) => type.kind === "Secret");
  const others = changes.filter((change) => !secrets.includes(change));
  return [
    ...secrets.map(({ object }) => `# Also needs Secret ${object.metadata.name}, which is not shown.\n`),
    manifestsOf(others.map(({ type, object }) => ({ ...headOf(type, object), spec: object.spec }))),
  ].join("");
}

/** Validates a form's changes with a server-side dry run. @throws QuorateError with the API server's refusal */
export async function dryRun(client: KubeClient, changes: readonly Change[]): Promise<void> {
  await validate(client, changes.filter(isNew));
  for (const change of changes.filter(isEdit)) await update(client, change, true);
}

/** Creates the new objects, then applies the edits. If an edit fails, the new objects are deleted again. */
export async function commit(client: KubeClient, changes: readonly Change[]): Promise<string> {
  const [created, edits] = [changes.filter(isNew), changes.filter(isEdit)];
  const named = (some: readonly Change[]) =>
    some.map(({ object }) => `${object.kind} ${object.metadata.name}`).join(", ");
  const editAll = async () => {
    for (const [index, change] of edits.entries())
      await update(client, change, false).catch((error: unknown) => {
        const failure = classify(error);
        if (index === 0) throw failure;
        throw new QuorateError(failure, `${failure.message}; already changed: ${named(edits.slice(0, index))}`);
      });
  };
  await (created.length === 0 ? editAll() : createAll(client, created, editAll));
  return [created.length > 0 && `Created ${named(created)}.`, edits.length > 0 && `Changed ${named(edits)}.`]
    .filter(Boolean)
    .join(" ");
}

const isNew = ({ before }: Change): boolean => before === undefined;

export const isEdit = (change: Change): boolean => !isNew(change) && linesOf(change).length > 0;

/** Updates an object, but fails if its spec or labels have changed since the form was opened. */
async function update(client: KubeClient, { type, object, before }: Change, isDryRun: boolean): Promise<void> {
  const { name, labels } = object.metadata;
  const versionOf = (each?: KubeObject) => [each?.metadata.uid, each?.metadata.generation, each?.metadata.labels];
  for (let conflicts = 0; ; conflicts++) {
    const present = await client.get(type, object.metadata);
    if (present === undefined || !isDeepStrictEqual(versionOf(present), versionOf(before)))
      throw usageError(`${type.kind} "${name}" has changed since this form was opened; close it, and open it again`);
    const next = { ...present, metadata: { ...present.metadata, ...(labels && { labels }) }, spec: object.spec };
    try {
      await client.replace(type, next, { ...AS_PLUGIN, dryRun: isDryRun });
      return;
    } catch (error) {
      if (!(error instanceof ConflictError) || conflicts === MAX_CONFLICTS) throw error;
    }
  }
}
