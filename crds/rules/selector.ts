/** Label selectors of Kubernetes, for guests and nodes. One rule for controllers, agents and the plugin. Pure. */
import { named } from "../../lib/named.ts";
import { DRILL_LABEL } from "./snapshots.ts";

/** A Kubernetes `LabelSelector`. */
export interface Selector {
  readonly matchLabels?: Readonly<Record<string, string>>;
  readonly matchExpressions?: readonly Requirement[];
}

interface Requirement {
  readonly key: string;
  readonly operator: "In" | "NotIn" | "Exists" | "DoesNotExist";
  readonly values?: readonly string[];
}

/** Whether the object's labels match the selector, as in Kubernetes. A FailoverTest's temporary Guest never matches. */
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
