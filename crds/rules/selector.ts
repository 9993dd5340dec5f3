/** Label selectors of Kubernetes, for guests and nodes. One rule for controllers, agents and the plugin. Pure. */
import { named } from "../../lib/named.ts";
import { DRILL_LABEL } from "./snapshots.ts";

/** As `LabelSelector` of Kubernetes, and as the fields `…Selector` of this API. */
export interface Selector {
  readonly matchLabels?: Readonly<Record<string, string>>;
  readonly matchExpressions?: readonly Requirement[];
}

interface Requirement {
  readonly key: string;
  readonly operator: "In" | "NotIn" | "Exists" | "DoesNotExist";
  readonly values?: readonly string[];
}

/**
 * Whether the object has the labels that the selector asks for: all of `matchLabels` and all of `matchExpressions`. An
 * empty selector selects every object. `NotIn` also selects objects without the label, as in Kubernetes. Nothing
 * selects the clone of a drill.
 */
export function isSelected(
  { matchLabels = {}, matchExpressions = [] }: Selector,
  { metadata: { labels = {} } }: { readonly metadata: { readonly labels?: Readonly<Record<string, string>> } },
): boolean {
  return (
    named(labels, DRILL_LABEL) === undefined &&
    Object.entries(matchLabels).every(([key, value]) => named(labels, key) === value) &&
    matchExpressions.every((requirement) => isMet(requirement, named(labels, requirement.key)))
  );
}

function isMet({ operator, values = [] }: Requirement, label: string | undefined): boolean {
  switch (operator) {
    case "In":
      return label !== undefined && values.includes(label);
    case "NotIn":
      return label === undefined || !values.includes(label);
    case "Exists":
      return label !== undefined;
    case "DoesNotExist":
      return label === undefined;
  }
}
