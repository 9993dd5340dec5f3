import { dump } from "js-yaml";
import { crdManifests } from "./manifests.ts";
import { NOT_YET, type NotYet, settingOf } from "./not-yet.ts";

const HEADER =
  "# Made of crds/not-yet.ts: make generate. Who sets what this version does not act on is warned; nothing is refused.\n";

/** The admission policies that warn, one for each kind, as YAML. */
export function renderNotYetPolicies(list: readonly NotYet[] = NOT_YET): string {
  const kinds = Map.groupBy(list, ({ kind }) => kind);
  const documents = [...kinds].flatMap(([kind, settings]) => {
    const { group, names } = manifestOf(kind).spec;
    const name = `quorate-not-yet-${names.singular}`;
    const apiVersion = "admissionregistration.k8s.io/v1";
    const rule = {
      apiGroups: [group],
      apiVersions: ["*"],
      operations: ["CREATE", "UPDATE"],
      resources: [names.plural],
    };
    return [
      {
        apiVersion,
        kind: "ValidatingAdmissionPolicy",
        metadata: { name },
        spec: {
          failurePolicy: "Ignore",
          matchConstraints: { resourceRules: [rule] },
          validations: settings.map((each) => ({ expression: `!(${isSet(each)})`, message: warningOf(each) })),
        },
      },
      {
        apiVersion,
        kind: "ValidatingAdmissionPolicyBinding",
        metadata: { name },
        spec: { policyName: name, validationActions: ["Warn", "Audit"] },
      },
    ];
  });
  return HEADER + documents.map((document) => dump(document, { lineWidth: 150 })).join("---\n");
}

/** The same, as a table of a page. */
export function notYetTable(): string {
  const rows = NOT_YET.map((each) => `| ${each.kind} | \`${settingOf(each)}\` | ${each.instead} |\n`);
  if (rows.length === 0) return "Each setting that the API accepts has its effect.\n";
  return [
    "The API accepts these settings with a warning:\n\n",
    "| kind | setting | in this version |\n",
    "|---|---|---|\n",
    ...rows,
  ].join("");
}

function warningOf(each: NotYet): string {
  return `${settingOf(each)} has no effect in this version: ${each.instead}`;
}

function manifestOf(kind: string) {
  const found = crdManifests().find(({ spec }) => spec.names.kind === kind);
  if (found === undefined) throw new TypeError(`there is no kind ${kind}`);
  return found;
}

/** As CEL. What a list holds is looked at entry by entry. */
function isSet({ field, value, but }: NotYet): string {
  const [path = "", inEach] = field.split("[].");
  const chosen = `object.${path.replaceAll(".", ".?")}`;
  if (inEach !== undefined) return `${chosen}.orValue([]).exists(each, ${holds(`each.?${inEach}`, value, but)})`;
  return holds(chosen, value, but);
}

function holds(chosen: string, value: NotYet["value"], but: NotYet["but"]): string {
  if (value !== undefined)
    return `${chosen}.orValue(${literal(typeof value === "string" ? "" : false)}) == ${literal(value)}`;
  return but === undefined ? `${chosen}.hasValue()` : `${chosen}.orValue(${literal(but)}) != ${literal(but)}`;
}

function literal(value: string | number | boolean): string {
  return typeof value === "string" ? `'${value}'` : String(value);
}
