/** Builds the chart's CRDs by adding the former field names as deprecated fields. */
import { FORMER_NAMES, FORMER_SHORT_NAMES, type FormerName, keepsName, placeOf, remedyOf } from "../former-names.ts";
import { type CrdManifest, type Schema, schemaOf, type ValidationRule } from "../manifests.ts";

/** @throws Error when the table names a field that does not exist, or a former name is in use again. */
export function withFormerNames(manifest: CrdManifest): CrdManifest {
  const served = structuredClone(manifest);
  const { kind, shortNames } = served.spec.names;
  const short = FORMER_SHORT_NAMES[kind];
  if (short !== undefined) shortNames.push(short);
  const root = schemaOf(served);
  // Backwards, so that a renamed object exists before the former names inside of it are added.
  for (const former of (FORMER_NAMES[kind] ?? []).toReversed()) addField(root, former, kind);
  if (kind === "ReplicationJob") checkNameOnCreateOnly(root);
  return served;
}

/** The schema of the object that holds the field. */
export function parentOf(root: Schema, former: FormerName): Schema | undefined {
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
    // Server-side apply checks types before admission. The enum still holds after it.
    const { type: _type, ...untyped } = successor ?? {};
    parent.properties[was] = { ...untyped, "x-kubernetes-preserve-unknown-fields": true };
    return;
  }
  if (was in parent.properties) throw new Error(`${kind}.${former.path} is a former name; give the field another one`);
  parent.properties[was] = {
    ...formerShape(former, successor ?? {}),
    description: `Deprecated; ${remedyOf(former)}.`,
    // Validation follows admission, so this is reached only where nothing has translated the field.
    "x-kubernetes-validations": [
      {
        ...onlyIfStored(root, former),
        message: `${was} is a former name; ${remedyOf(former)}, or run: kubectl quorate upgrade -f FILE`,
      },
    ],
  };
  allowConversion(root, former);
}

/** Exempts unconverted objects from enclosing transition rules (`oldSelf`), which would reject their conversion. */
function allowConversion(root: Schema, former: FormerName): void {
  const { parent, was } = placeOf(former);
  for (let depth = parent.length; depth > parent.indexOf("[]") && depth > 0; depth--) {
    const isStored = `oldSelf${[...parent.slice(depth), was].map((name) => `.?${name}`).join("")}.hasValue()`;
    for (const validation of schemaAt(root, parent.slice(0, depth))?.["x-kubernetes-validations"] ?? []) {
      if (validation.rule.includes("oldSelf")) validation.rule = `${isStored} || (${validation.rule})`;
    }
  }
}

/** Refuses the field, unless the stored object has it. Entries of an atomic list have no stored counterpart. */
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

/** Copies a schema without its rules and defaults, which apply only to the renamed field. */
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
 * The conversion of a stored job writes its status first, while its spec lacks the fields that the rule reads. The
 * name, guest and target of a job never change, so a check at creation is as strict.
 */
function checkNameOnCreateOnly(root: Schema): void {
  for (const validation of root["x-kubernetes-validations"] ?? []) {
    if (!validation.rule.includes("self.metadata.name ==")) continue;
    validation.rule = `oldSelf.hasValue() || ${validation.rule}`;
    validation.optionalOldSelf = true;
  }
}
