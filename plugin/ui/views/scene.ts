import type { KubeObject, ResourceType } from "../../../lib/kube/index.ts";
import type { StatusReport } from "../../reports/status.ts";
import { type ClusterView, listIfServed, type Reader, type Safeguard } from "../../shared/cluster-view.ts";
import { type Palette, paintOfState } from "../../shared/palette.ts";
import type { Badge, Facts, Tone } from "../model.ts";
import type { Right } from "../rights.ts";

/** The cluster's objects and status, and the user's permissions, from which every web UI page is built. */
export interface Scene {
  readonly objects: Reader;
  readonly cluster: ClusterView;
  readonly safeguards: readonly Safeguard[];
  /** What `kubectl quorate status` shows. */
  readonly status: StatusReport;
  readonly may: (...rights: Right[]) => Promise<boolean>;
  /** Builds a kubectl command line with this cluster's namespace and connection flags. */
  readonly kubectl: (args: string) => string;
}

export function all<T extends KubeObject>({ objects, cluster }: Scene, type: ResourceType<T>): Promise<readonly T[]> {
  return listIfServed(objects, type, cluster.namespace);
}

/** A palette that returns a category, such as "good", instead of coloured text, so the web UI can reuse CLI colours. */
export const TONES: Palette = {
  good: () => "good",
  warn: () => "warn",
  bad: () => "bad",
  dim: () => "idle",
  strong: () => "idle",
};

export function badgeOf(state: string): Badge {
  if (state === "Stopped" || state === "Suspended") return { text: state, tone: "idle" };
  return { text: state, tone: state === "Completed" ? "good" : (paintOfState(state, TONES)(state) as Tone) };
}

export function counted(count: number, noun: string, plural = `${noun}s`): string {
  return `${count} ${count === 1 ? noun : plural}`;
}

/** Converts facts to label-value pairs, omitting undefined and empty values. */
export function factsOf(facts: Readonly<Record<string, string | number | undefined>>): Facts {
  return Object.entries(facts).flatMap(([label, value]) =>
    value === undefined || value === "" ? [] : [[label, String(value)] as const],
  );
}

export function joined(parts: readonly (string | false | undefined)[], separator = ", "): string {
  return parts.filter(Boolean).join(separator);
}

export function newestFirst<T extends { readonly time: string | undefined }>(items: readonly T[]): T[] {
  const timed = items.map((item) => ({ item, at: Date.parse(item.time ?? "") || Number.MAX_SAFE_INTEGER }));
  return timed.sort((a, b) => b.at - a.at).map(({ item }) => item);
}

/** Compares names in natural order: n2 before n10. */
export const byNumber: (a: string, b: string) => number = new Intl.Collator("en", { numeric: true }).compare;
