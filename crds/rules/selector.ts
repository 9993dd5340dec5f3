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

/** Reason of a policy's condition Ready: the namespace has Guests, and the selector matches none, as after a typo. */
export const NOTHING_SELECTED = "NothingSelected";

/** The condition Ready of a policy whose selector is probably mistyped. */
export function nothingSelected(selector: Selector, all: readonly Parameters<typeof isSelected>[1][]) {
  const guests = all.filter((guest) => isSelected({}, guest));
  if (guests.length === 0 || guests.some((guest) => isSelected(selector, guest))) return undefined;
  const message = "spec.guestSelector matches no Guest; compare it with kubectl get guests --show-labels";
  return { type: "Ready", status: "False", reason: NOTHING_SELECTED, message } as const;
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
