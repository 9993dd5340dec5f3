/**
 * Admission policies for renamed CRD fields. They translate old field names, warn of them, and block updates of objects
 * stored with old names until `kubectl quorate upgrade` converts them.
 */
import { dump } from "js-yaml";
import { FORMER_NAMES, type FormerName, keepsName, placeOf, remedyOf, UPGRADE_MANAGER } from "../former-names.ts";
import { type CrdManifest, schemaOf } from "../manifests.ts";
import { parentOf } from "./former-names-definitions.ts";

const ADMISSION = "admissionregistration.k8s.io/v1";
// CEL's `dyn()` bypasses the API server's type check, which knows neither managedFields nor untyped fields.
const NEW = "dyn(object)";
const OLD = "dyn(oldObject)";
const REQUESTER = "dyn(request).?options.?fieldManager.orValue('')";

/** Renders the MutatingAdmissionPolicies that translate old field names. Not every API server has that kind. */
export function renderTranslation(manifests: readonly CrdManifest[]): string {
  return render(manifests, (manifest, all) => {
    const formers = all.filter(isInSpec);
    const name = `quorate-former-names-${manifest.spec.names.singular}`;
    const removable = formers.filter((former) => isRemovable(manifest, former));
    const applies = [...formers.map((former) => isIn(NEW, former)), ...removable.map(leftManifest)];
    const patches = [...removable.map(removal), ...formers.flatMap((former) => [...ownership(former), move(former)])];
    const spec = {
      failurePolicy: "Fail",
      reinvocationPolicy: "Never",
      matchConstraints: matching(["CREATE", "UPDATE"], [manifest.spec.names.plural]),
      matchConditions: [{ name: "has-former-names", expression: applies.join(" || ") }],
      mutations: patches.map((expression) => ({ patchType: "JSONPatch", jsonPatch: { expression } })),
    };
    return bound("MutatingAdmissionPolicy", name, spec, {});
  });
}

/** Renders the ValidatingAdmissionPolicies that warn of old field names, and freeze objects stored with them. */
export function renderChecks(manifests: readonly CrdManifest[]): string {
  return render(manifests, (manifest, formers) => [...warning(manifest, formers), ...guard(manifest, formers)]);
}

function warning({ spec: { names } }: CrdManifest, formers: readonly FormerName[]): object[] {
  const validations = formers.filter(isInSpec).map((former) => ({
    expression: `!(${wasWritten(former)})`,
    message: `${former.path}${keepsName(former) ? " as a boolean" : ""} is deprecated; ${remedyOf(former)}`,
  }));
  const spec = {
    failurePolicy: "Ignore",
    matchConstraints: matching(["CREATE", "UPDATE"], [names.plural]),
    validations,
  };
  return bound("ValidatingAdmissionPolicy", `quorate-deprecated-${names.singular}`, spec, {
    validationActions: ["Warn", "Audit"],
  });
}

/**
 * A policy that lets only `kubectl quorate upgrade` update an object stored with old field names. Controllers and
 * agents cannot read those fields, so they would treat an existing guest as new, and start it.
 */
function guard({ spec: { names } }: CrdManifest, formers: readonly FormerName[]): object[] {
  const isHalfDone = `${managersOf(OLD)}.exists(m, m.?manager.orValue('') == '${UPGRADE_MANAGER}')`;
  const isUnconverted = [...formers.map((former) => isIn(OLD, former)), isHalfDone].join(" || ");
  const message = `'${names.kind} "' + request.name + '" is stored with former names; run: kubectl quorate upgrade -n ' + request.namespace`;
  const spec = {
    failurePolicy: "Fail",
    matchConstraints: matching(["UPDATE"], [names.plural, `${names.plural}/status`]),
    matchConditions: [{ name: "stored-with-former-names", expression: isUnconverted }],
    validations: [{ expression: `${REQUESTER} == '${UPGRADE_MANAGER}'`, messageExpression: message }],
  };
  return bound("ValidatingAdmissionPolicy", `quorate-unconverted-${names.singular}`, spec, {
    validationActions: ["Deny"],
  });
}

function isInSpec({ path }: FormerName): boolean {
  return path.startsWith("spec.");
}

/** Splits a field's path into the path of its enclosing list, if any, and the remainder. */
function split(former: FormerName): { list?: string[]; field: string[] } {
  const { parent, was } = placeOf(former);
  const at = parent.indexOf("[]");
  return at < 0 ? { field: [...parent, was] } : { list: parent.slice(0, at), field: [was] };
}

function select(root: string, steps: readonly string[]): string {
  return root + steps.map((step) => `[?'${step}']`).join("");
}

function entriesOf(object: string, list: readonly string[]): string {
  return `dyn(${select(object, list)}.orValue([]))`;
}

function pointer(steps: readonly string[]): string {
  return steps.map((step) => `/${step}`).join("");
}

function successorOf(former: FormerName): string[] {
  return [...split(former).field.slice(0, -1), former.now ?? ""];
}

function isIn(object: string, former: FormerName): string {
  const { list, field } = split(former);
  if (list !== undefined) return `${entriesOf(object, list)}.exists(e, ${select("e", field)}.hasValue())`;
  return keepsName(former)
    ? `type(${select(object, field)}.orValue('')) == bool`
    : `${select(object, field)}.hasValue()`;
}

/** A CEL patch that moves a value from a field's old name to its new name, overwriting any default there. */
function move(former: FormerName): string {
  const { list, field } = split(former);
  const base = list === undefined ? "'" : `'${pointer(list)}/' + string(i) + '`;
  const [from, to] = [`${base}${pointer(field)}'`, `${base}${pointer(successorOf(former))}'`];
  const value = `dyn(${select(NEW, field)}.value())`;
  const remove = `JSONPatch{op: 'remove', path: ${from}}`;
  const set = (expression: string) => [
    `JSONPatch{op: 'add', path: ${to}, value: ${expression}}`,
    ...(keepsName(former) ? [] : [remove]),
  ];
  let patches = [former.now === undefined ? remove : `JSONPatch{op: 'move', from: ${from}, path: ${to}}`];
  if (former.values !== undefined) patches = set(`${value} ? '${former.values[1]}' : '${former.values[0]}'`);
  if (former.unit !== undefined) patches = set(`string(${value}) + '${former.unit}'`);
  return list === undefined
    ? `${isIn(NEW, former)} ? [${patches.join(", ")}] : []`
    : `${entriesOf(NEW, list)}.transformList(i, e, ${select("e", field)}.hasValue(), ${patches.join()})`;
}

function managersOf(object: string): string {
  return entriesOf(object, ["metadata", "managedFields"]);
}

function owned(steps: readonly string[]): string[] {
  return steps.map((step) => `f:${step}`);
}

/** A CEL test for whether the managedFields entry in the CEL variable `m` owns the field under its old name. */
function owns(former: FormerName): string {
  const { list, field } = split(former);
  if (list === undefined) return `${select("m", ["fieldsV1", ...owned(field)])}.hasValue()`;
  return `dyn(${select("m", ["fieldsV1", ...owned(list)])}.orValue({})).exists(k, e, ${select("e", owned(field))}.hasValue())`;
}

/**
 * CEL patches that make the server-side apply manager of an old field name own the new name too. Otherwise, deleting
 * the old field from a manifest would leave the new field set.
 */
function ownership(former: FormerName): string[] {
  if (former.now === undefined || keepsName(former)) return [];
  const { list, field } = split(former);
  const copy = (base: string) =>
    `JSONPatch{op: 'copy', from: ${base}${pointer(owned(field))}', path: ${base}${pointer(owned(successorOf(former)))}'}`;
  const entry = (index: string) => `'/metadata/managedFields/' + string(${index}) + '/fieldsV1`;
  const appliers = (has: string, then: string) =>
    `${managersOf(NEW)}.transformList(i, m, m.operation == 'Apply' && ${has}, ${then})`;
  if (list === undefined) return [`${isIn(NEW, former)} ? ${appliers(owns(former), copy(entry("i")))} : []`];
  const key = `'k:{"name":"' + e.name + '"}'`;
  const owners = appliers(
    `${select(`${select("m", ["fieldsV1", ...owned(list)])}[?(${key})]`, owned(field))}.hasValue()`,
    "i",
  );
  const base = `${entry(`${owners}[0]`)}${pointer(owned(list))}/' + jsonpatch.escapeKey(${key}) + '`;
  return [`${entriesOf(NEW, list)}.map(e, ${select("e", field)}.hasValue() && ${owners}.size() > 0, ${copy(base)})`];
}

function lastApplied(object: string): string {
  return `${select(object, ["metadata", "annotations", "kubectl.kubernetes.io/last-applied-configuration"])}.orValue('')`;
}

/**
 * Whether the new field must be removed when a client-side apply drops its old name from the manifest. Not so for
 * required fields, or inside lists, which are replaced whole.
 */
function isRemovable(manifest: CrdManifest, former: FormerName): boolean {
  if (former.now === undefined || keepsName(former) || split(former).list !== undefined) return false;
  const parent = parentOf(schemaOf(manifest), former);
  return parent !== undefined && !(parent.required ?? []).includes(former.now);
}

/**
 * A CEL test for whether a client-side apply drops a field that the previous manifest set under its old name. Only
 * kubectl's last-applied-configuration annotation shows this.
 */
function leftManifest(former: FormerName): string {
  const { was } = placeOf(former);
  return `(${[
    "oldObject != null",
    `${lastApplied(OLD)}.contains('"${was}":')`,
    `${lastApplied(NEW)} != ''`,
    `!${lastApplied(NEW)}.matches('"(${was}|${former.now})":')`,
    `${managersOf(OLD)}.exists(m, ${owns(former)})`,
    `${select(NEW, successorOf(former))}.hasValue()`,
  ].join(" && ")})`;
}

function removal(former: FormerName): string {
  return `${leftManifest(former)} ? [JSONPatch{op: 'remove', path: '${pointer(successorOf(former))}'}] : []`;
}

/**
 * A CEL test for whether the request used a field's old name. The mutating policy has already renamed the field, so
 * only managedFields and the last-applied annotation still show the old name.
 */
function wasWritten(former: FormerName): string {
  const { was } = placeOf(former);
  const isClientSide = `${REQUESTER} == 'kubectl-client-side-apply'`;
  if (keepsName(former)) return `${isClientSide} && ${lastApplied(NEW)}.matches('"${was}":(true|false)')`;
  // Whether this request itself uses the old field name. managedFields proves that only for server-side apply. After
  // client-side apply its entry may be a leftover, so check the last-applied-configuration annotation too.
  const isFresh = `m.operation == 'Apply' || (${isClientSide} && ${lastApplied(NEW)}.contains('"${was}":'))`;
  return `${managersOf(NEW)}.exists(m, ${owns(former)} && (oldObject == null || (m.manager == ${REQUESTER} && (${isFresh}))))`;
}

function matching(operations: readonly string[], resources: readonly string[]): object {
  return { resourceRules: [{ apiGroups: ["quorate.dev"], apiVersions: ["*"], operations, resources }] };
}

function bound(kind: string, name: string, spec: object, binding: object): object[] {
  return [
    { apiVersion: ADMISSION, kind, metadata: { name }, spec },
    { apiVersion: ADMISSION, kind: `${kind}Binding`, metadata: { name }, spec: { policyName: name, ...binding } },
  ];
}

function render(
  manifests: readonly CrdManifest[],
  policies: (manifest: CrdManifest, formers: readonly FormerName[]) => object[],
): string {
  const documents = manifests.flatMap((manifest) => {
    const formers = FORMER_NAMES[manifest.spec.names.kind];
    return formers === undefined ? [] : policies(manifest, formers);
  });
  return documents.map((document) => dump(document, { lineWidth: 150, noRefs: true })).join("---\n");
}
