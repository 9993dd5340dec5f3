/** What the plugin and a form's dialog say to each other. Each open form has a socket of its own. */

/** A button that opens a form. */
export interface FormLink {
  /** The form's name, and after a slash the object that it edits. */
  readonly path: string;
  readonly label: string;
}

/** One topic of a guest's settings. */
export interface Setting extends FormLink {
  readonly summary: string;
}

export type Row = Readonly<Record<string, string>>;

/** All values are text. A toggle is `on` or empty, and a file is `SIZE:TIME:NAME`. */
export type Values = Readonly<Record<string, string | readonly Row[]>>;

export interface Choice {
  readonly value: string;
  readonly label: string;
}

export interface Field {
  readonly kind: "heading" | "text" | "password" | "lines" | "number" | "toggle" | "choice" | "file" | "rows";
  readonly name: string;
  readonly label: string;
  readonly value?: string | undefined;
  readonly hint?: string | undefined;
  readonly placeholder?: string | undefined;
  readonly required?: boolean;
  readonly wide?: boolean;
  /** It is shown only while these earlier fields have these values. `true` stands for any but the empty one. */
  readonly when?: Readonly<Record<string, string | true>>;
  /** Of a choice; for a text, they are suggestions. */
  readonly choices?: readonly Choice[];
  /** The flag of the command line by which shared messages call it. */
  readonly flag?: string;
  /** The fields of a spec by which the API server calls it [its name]. */
  readonly specFields?: readonly string[];
  /** Of a column: it is read-only in the rows that exist. */
  readonly fixed?: boolean;
  /** Of a column: new rows get this prefix and a free number. */
  readonly series?: string;
  readonly table?: Table;
}

export interface Table {
  readonly columns: readonly Field[];
  readonly rows: readonly Row[];
  readonly addLabel: string;
  /** The rows that exist cannot be removed. */
  readonly keepsRows?: boolean;
}

export interface Sheet {
  readonly title: string;
  readonly intro: string;
  readonly fields: readonly Field[];
}

/** What a form would do. The API server has accepted it in a dry run. */
export interface Review {
  readonly changes: readonly string[];
  readonly notes: readonly string[];
  readonly warnings: readonly string[];
  readonly yaml: string;
}

/** A binary message is the answer to `read`. It is empty if the file cannot be read. */
export type FromForm = { readonly type: "review"; readonly values: Values } | { readonly type: "apply" };

export type ToForm =
  | { readonly type: "sheet"; readonly sheet: Sheet }
  | { readonly type: "review"; readonly review: Review }
  | { readonly type: "read"; readonly start: number; readonly end: number }
  | { readonly type: "progress"; readonly text: string; readonly stays: boolean }
  | { readonly type: "refused"; readonly text: string }
  | { readonly type: "done"; readonly text: string; readonly path: string | undefined };
