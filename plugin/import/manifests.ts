/** The output of an import: manifests, and notices about what could not be imported. Pure. */
import { API_VERSION, toYaml } from "../../crds/index.ts";

const NOTES_ANNOTATION = "quorate.dev/notes";
/**
 * The size limit of an imported guest's description, which becomes an annotation. An object's annotations may total 256
 * KiB, and `kubectl apply` repeats them in `last-applied-configuration`.
 */
const MAX_NOTES_BYTES = 32 << 10;

export interface Manifest {
  readonly kind: string;
  readonly name: string;
  readonly labels?: Readonly<Record<string, string>> | undefined;
  readonly notes?: string | undefined;
  /** The imported object's spec. Undefined fields and empty lists are omitted from the printed manifest. */
  readonly spec: object;
}

export interface Imported {
  readonly manifests: readonly Manifest[];
  /** Notices about what was changed or not imported, one line each, for standard error. */
  readonly notices: readonly string[];
}

export interface SourceLocation {
  readonly file: string;
  readonly line?: number;
}

export class Notices {
  readonly #all: (SourceLocation & { readonly text: string })[] = [];

  /** Adds a warning about a place in the imported file. @param text what is not imported, and the remedy */
  add(place: SourceLocation, text: string): void {
    this.#all.push({ ...place, text });
  }

  /** The import's warnings as `file:line: text`, sorted and without duplicates. */
  lines(): string[] {
    const { compare } = new Intl.Collator("en", { numeric: true });
    const lines = this.#all
      .toSorted((a, b) => compare(a.file, b.file) || (a.line ?? 1) - (b.line ?? 1))
      .map(({ file, line = 1, text }) => `${file}:${line}: ${text}`.replaceAll("\n", " "));
    return [...new Set(lines)];
  }

  /** Prepares an imported description for the annotation `quorate.dev/notes`. A long one is cut, with a warning. */
  notes(place: SourceLocation, text: string | undefined): string | undefined {
    const bytes = Buffer.from(text?.trim() ?? "");
    if (bytes.length > MAX_NOTES_BYTES) this.add(place, "the notes are cut after 32 KiB; keep the rest elsewhere");
    return bytes.toString("utf8", 0, MAX_NOTES_BYTES) || undefined;
  }
}

/** Quotes and truncates an input value for use in a message. */
export function quoted(text: string): string {
  return JSON.stringify(text.length > 120 ? `${text.slice(0, 120)}…` : text);
}

/** Formats bytes as the shortest Kubernetes quantity, rounded up to whole mebibytes. */
export function quantityOf(bytes: number): string {
  const mebibytes = Math.max(1, Math.ceil(bytes / 2 ** 20));
  if (mebibytes % 2 ** 20 === 0) return `${mebibytes / 2 ** 20}Ti`;
  return mebibytes % 1024 === 0 ? `${mebibytes / 1024}Gi` : `${mebibytes}Mi`;
}

export function objectOf({ kind, name, labels = {}, notes, spec }: Manifest, namespace?: string): object {
  const metadata = {
    name,
    namespace,
    labels: Object.keys(labels).length === 0 ? undefined : labels,
    annotations: notes === undefined ? undefined : { [NOTES_ANNOTATION]: notes },
  };
  const withoutEmpty = (_: string, value: unknown) => (Array.isArray(value) && value.length === 0 ? undefined : value);
  return JSON.parse(JSON.stringify({ apiVersion: API_VERSION, kind, metadata, spec }, withoutEmpty));
}

/** Renders the manifests as multi-document YAML. Without `namespace`, `kubectl apply` chooses the namespace. */
export function yamlOf(manifests: readonly Manifest[], namespace?: string): string {
  return manifests.map((manifest) => toYaml(objectOf(manifest, namespace))).join("---\n");
}
