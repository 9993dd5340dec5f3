/** Builds the chart's CRDs by adding the former field names, so that stored objects keep them until converted. */
import { FORMER_NAMES, FORMER_SHORT_NAMES, type FormerName, keepsName, placeOf, remedyOf } from "../former-names.ts";
import { type CrdManifest, type Schema, schemaOf, type ValidationRule } from "../manifests.ts";

/**
 * Copies a CRD, adding the old names of its renamed fields as deprecated fields.
 * @throws Error if `FORMER_NAMES` names a missing field, or an old name is in use again
 */
export function withFormerNames(manifest: CrdManifest): CrdManifest {
  const served = structuredClone(manifest);
  const { kind, shortNames } = served.spec.names;
  const short = FORMER_SHORT_NAMES[kind];
  if (short !== undefined) shortNames.push(short);
  const root = schemaOf(served);
  // Add the old field names in reverse order, so that a renamed parent's schema exists before its children are added.
  for (const former of (FORMER_NAMES[kind] ?? []).toReversed()) addField(root, former, kind);
  if (kind === "ReplicationJob") checkNameOnCreateOnly(root);
  return served;
}

/** The schema of the object that contains a renamed field. */
function parentOf(root: Schema, former: FormerName): Schema | undefined {
  return schemaAt(root, placeOf(former).parent);
}

function schemaAt(root: Schema, steps: readonly string[]): Schema | undefined {
  const step = (schema: Schema | undefined, name: string) =>
    name === "[]" ? schema?.items : schema?.properties?.[name];
  return steps.reduce(step, root);
}

function addField(root: Schema, former: FormerName, kind: string): void {
  const { was } = placeOf(former);
  const parent = parentOf(root, former);
  const successor = parent?.properties?.[former.now ?? ""];
  if (parent?.properties === undefined || (former.now !== undefined && successor === undefined))
    throw new Error(`former-names.ts: ${kind} has no successor of ${former.path}`);
  if (keepsName(former)) {
    // This field changed from a boolean to a string enum. It is untyped, so that the API server can track the managers
    // of an object that is stored with a boolean. The enum still refuses a new one.
    const { type: _type, ...untyped } = successor ?? {};
    parent.properties[was] = { ...untyped, "x-kubernetes-preserve-unknown-fields": true };
    return;
  }
  if (was in parent.properties) throw new Error(`${kind}.${former.path} is a former name; give the field another one`);
  parent.properties[was] = {
    ...formerShape(former, successor ?? {}),
    description: `Deprecated; ${remedyOf(former)}.`,
    "x-kubernetes-validations": [
      {
        ...onlyIfStored(root, former),
        message: `${was} is a former name; ${remedyOf(former)}, or run: kubectl quorate upgrade -f FILE`,
      },
    ],
  };
  allowConversion(root, former);
}

/** Exempts objects stored with an old field name from CEL transition rules, which would reject the renaming. */
function allowConversion(root: Schema, former: FormerName): void {
  const { parent, was } = placeOf(former);
  for (let depth = parent.length; depth > parent.indexOf("[]") && depth > 0; depth--) {
    const isStored = `oldSelf${[...parent.slice(depth), was].map((name) => `.?${name}`).join("")}.hasValue()`;
    for (const validation of schemaAt(root, parent.slice(0, depth))?.["x-kubernetes-validations"] ?? []) {
      if (validation.rule.includes("oldSelf")) validation.rule = `${isStored} || (${validation.rule})`;
    }
  }
}

/**
 * A CEL rule that allows an old field name only if the stored object already has it. Inside an atomic list, where
 * `oldSelf` is unavailable, the old name is always refused.
 */
function onlyIfStored(root: Schema, former: FormerName): ValidationRule {
  const list = former.path.includes("[]") ? parentOf(root, { path: former.path.replace("[]", "") }) : undefined;
  const isAtomic = list !== undefined && list["x-kubernetes-list-type"] !== "map";
  return isAtomic ? { rule: "false" } : { rule: "oldSelf.hasValue()", optionalOldSelf: true };
}

function formerShape({ values, unit, dropped }: FormerName, successor: Schema): Schema {
  if (dropped?.type === "object") return { type: "object", "x-kubernetes-preserve-unknown-fields": true };
  if (dropped !== undefined) return { type: dropped.type };
  if (values !== undefined) return { type: "boolean" };
  return unit === undefined ? shapeOf(successor) : { type: "integer" };
}

/** Copies a field's schema for its deprecated name, without the validation rules and defaults. */
function shapeOf(schema: Schema): Schema {
  const {
    title,
    default: _default,
    required,
    "x-kubernetes-validations": _rules,
    properties,
    items,
    ...shape
  } = schema;
  const children = Object.entries(properties ?? {}).map(([name, child]) => [name, shapeOf(child)]);
  return {
    ...shape,
    ...(properties === undefined ? {} : { properties: Object.fromEntries(children) }),
    ...(items === undefined ? {} : { items: shapeOf(items) }),
  };
}

/**
 * Limits the CEL rule on a ReplicationJob's name to creation. The rule reads the spec's new field names, so it would
 * reject the status writes that `kubectl quorate upgrade` makes before it converts the spec.
 */
function checkNameOnCreateOnly(root: Schema): void {
  for (const validation of root["x-kubernetes-validations"] ?? []) {
    if (!validation.rule.includes("self.metadata.name ==")) continue;
    validation.rule = `oldSelf.hasValue() || ${validation.rule}`;
    validation.optionalOldSelf = true;
  }
}
