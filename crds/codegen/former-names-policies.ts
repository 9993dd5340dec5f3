/** Admission policies that block updates of objects stored with former field names, until they are converted. */
import { dump } from "js-yaml";
import { FORMER_NAMES, type FormerName, keepsName, placeOf, UPGRADE_MANAGER } from "../former-names.ts";
import type { CrdManifest } from "../manifests.ts";

const ADMISSION = "admissionregistration.k8s.io/v1";
// CEL's `dyn()` bypasses the API server's type check, which knows neither managedFields nor untyped fields.
const OLD = "dyn(oldObject)";
const REQUESTER = "dyn(request).?options.?fieldManager.orValue('')";

export function renderChecks(manifests: readonly CrdManifest[]): string {
  const documents = manifests.flatMap((manifest) => {
    const formers = FORMER_NAMES[manifest.spec.names.kind];
    return formers === undefined ? [] : guard(manifest, formers);
  });
  return documents.map((document) => dump(document, { lineWidth: 150, noRefs: true })).join("---\n");
}

/**
 * A policy that lets only `kubectl quorate upgrade` update an object stored with old field names. Controllers and
 * agents cannot read those fields, so they would treat an existing guest as new, and start it.
 */
function guard({ spec: { names } }: CrdManifest, formers: readonly FormerName[]): object[] {
  const isHalfDone = `${entriesOf(["metadata", "managedFields"])}.exists(m, m.?manager.orValue('') == '${UPGRADE_MANAGER}')`;
  const isUnconverted = [...formers.map(isStored), isHalfDone].join(" || ");
  const name = `quorate-unconverted-${names.singular}`;
  const resources = [names.plural, `${names.plural}/status`];
  const message = `'${names.kind} "' + request.name + '" is stored with former names; run: kubectl quorate upgrade -n ' + request.namespace`;
  const spec = {
    failurePolicy: "Fail",
    matchConstraints: {
      resourceRules: [{ apiGroups: ["quorate.dev"], apiVersions: ["*"], operations: ["UPDATE"], resources }],
    },
    matchConditions: [{ name: "stored-with-former-names", expression: isUnconverted }],
    validations: [{ expression: `${REQUESTER} == '${UPGRADE_MANAGER}'`, messageExpression: message }],
  };
  const binding = { policyName: name, validationActions: ["Deny"] };
  return [
    { apiVersion: ADMISSION, kind: "ValidatingAdmissionPolicy", metadata: { name }, spec },
    { apiVersion: ADMISSION, kind: "ValidatingAdmissionPolicyBinding", metadata: { name }, spec: binding },
  ];
}

/** A CEL test for whether the stored object has the former name. */
function isStored(former: FormerName): string {
  const { parent, was } = placeOf(former);
  const at = parent.indexOf("[]");
  if (at >= 0) return `${entriesOf(parent.slice(0, at))}.exists(e, ${select("e", [was])}.hasValue())`;
  const field = select(OLD, [...parent, was]);
  return keepsName(former) ? `type(${field}.orValue('')) == bool` : `${field}.hasValue()`;
}

function select(root: string, steps: readonly string[]): string {
  return root + steps.map((step) => `[?'${step}']`).join("");
}

function entriesOf(list: readonly string[]): string {
  return `dyn(${select(OLD, list)}.orValue([]))`;
}
