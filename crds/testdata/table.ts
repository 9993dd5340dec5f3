/** Loads the test cases for CRD validation from the YAML files in this folder. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { load } from "js-yaml";

/** A manifest without apiVersion and namespace, which the tests add. */
export interface Manifest {
  kind: string;
  metadata: { name: string };
  spec?: unknown;
  /** For a test of an update: the status to give the existing object first. */
  status?: unknown;
}

export interface Row {
  name: string;
  /** The existing object, if the row tests an update. */
  before?: Manifest;
  manifest: Manifest;
  /** kubectl's full error output. Absent if the manifest is accepted. */
  error?: string;
}

/** The rows of `refusals.yaml` or `accepted.yaml`. */
export function table(file: string): Row[] {
  return load(readFileSync(join(import.meta.dirname, file), "utf8")) as Row[];
}
