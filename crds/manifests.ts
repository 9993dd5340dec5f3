/** Loads the CustomResourceDefinitions, which are the single source of the API. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { load } from "js-yaml";

/** A CEL rule of a schema, as the API server evaluates it. */
export interface ValidationRule {
  rule: string;
  message?: string;
  messageExpression?: string;
  fieldPath?: string;
  reason?: string;
  optionalOldSelf?: boolean;
}

/** The subset of the OpenAPI schema that Quorate's CRDs use. */
export interface Schema {
  title?: string;
  type?: string;
  description?: string;
  format?: string;
  default?: unknown;
  enum?: string[];
  required?: string[];
  properties?: Record<string, Schema>;
  additionalProperties?: Schema;
  items?: Schema;
  minimum?: number;
  maximum?: number;
  minLength?: number;
  maxLength?: number;
  minItems?: number;
  maxItems?: number;
  maxProperties?: number;
  "x-kubernetes-validations"?: ValidationRule[];
  "x-kubernetes-preserve-unknown-fields"?: boolean;
  "x-kubernetes-list-type"?: "map" | "set" | "atomic";
  "x-kubernetes-list-map-keys"?: string[];
}

export interface PrinterColumn {
  name: string;
  type: string;
  jsonPath: string;
  description?: string;
  priority?: number;
}

export interface CrdManifest {
  apiVersion: "apiextensions.k8s.io/v1";
  kind: "CustomResourceDefinition";
  metadata: { name: string };
  spec: {
    group: string;
    scope: string;
    names: {
      kind: string;
      listKind: string;
      plural: string;
      singular: string;
      shortNames: string[];
      categories: string[];
    };
    versions: {
      name: string;
      served: boolean;
      storage: boolean;
      subresources?: { status?: object };
      additionalPrinterColumns?: PrinterColumn[];
      schema: { openAPIV3Schema: Schema };
    }[];
  };
}

/** The CRD file names without `.yaml`, in the order of the API reference. */
const files = [
  "cluster",
  "clusternode",
  "guest",
  "guestimage",
  "guesttemplate",
  "haresource",
  "hagroup",
  "harule",
  "replicationjob",
  "replicationpolicy",
  "recoverypoint",
  "diskinventory",
  "guestsnapshot",
  "snapshotpolicy",
  "failovertest",
  "hapolicy",
  "migration",
  "consolesession",
  "backupstore",
  "backuppolicy",
  "backup",
  "restore",
  "clusterpeer",
  "mirror",
  "guestmirror",
  "promotion",
] as const;

/** Reads and parses all CRDs on each call. Works only in a checkout, because the bundle lacks the YAML files. */
export function crdManifests(): CrdManifest[] {
  return files.map((file) => load(readFileSync(join(import.meta.dirname, `${file}.yaml`), "utf8")) as CrdManifest);
}

/** The schema of the stored version. @throws Error when the definition has none, which the tests rule out. */
export function schemaOf(manifest: CrdManifest): Schema {
  const version = manifest.spec.versions.find((candidate) => candidate.storage);
  if (version === undefined) throw new Error(`${manifest.metadata.name} stores no version`);
  return version.schema.openAPIV3Schema;
}

/** Whether a status field, with all below it, is protocol state, which any release may change or remove. */
export function isInternal({ description = "" }: Schema): boolean {
  return description.startsWith("Internal.");
}
