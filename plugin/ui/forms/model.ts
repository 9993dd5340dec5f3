/** The messages between the plugin and a form's dialog in the browser. Each open form has its own WebSocket. */

/** A button that opens a form. */
export interface FormLink {
  /** The form's name, and after a slash the object that it edits. */
  readonly path: string;
  readonly label: string;
}

/** A row in a guest's settings: a summary of the current value, and the form that edits it. */
export interface Setting extends FormLink {
  readonly summary: string;
}

export type Row = Readonly<Record<string, string>>;

/** A form's values by field name. All are text: a toggle is `on` or empty, and a file is `SIZE:TIME:NAME`. */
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
  /** The field is shown only while these earlier fields have these values. `true` matches any non-empty value. */
  readonly when?: Readonly<Record<string, string | true>>;
  /** The allowed values of a choice field, or suggestions for a text field. */
  readonly choices?: readonly Choice[];
  /** The equivalent CLI flag. In error messages, it is replaced by this field's label. */
  readonly flag?: string;
  /** The spec fields that this form field sets (default: its name). API errors show its label in their place. */
  readonly specFields?: readonly string[];
  /** For a table column: it is read-only in existing rows. */
  readonly fixed?: boolean;
  /** For a column of a form's table: a new row is prefilled with this prefix plus an unused number. */
  readonly series?: string;
  readonly table?: Table;
}

export interface Table {
  readonly columns: readonly Field[];
  readonly rows: readonly Row[];
  readonly addLabel: string;
  /** For a table in a form: the user cannot remove its existing rows. */
  readonly keepsRows?: boolean;
}

export interface Sheet {
  readonly title: string;
  readonly intro: string;
  readonly fields: readonly Field[];
}

/** The preview of a form's changes, which the user confirms. The API server has accepted them in a dry run. */
export interface Review {
  readonly changes: readonly string[];
  readonly notes: readonly string[];
  readonly warnings: readonly string[];
  readonly yaml: string;
}

/** A form's JSON messages from the browser. Uploads use binary messages; an empty one means that a read failed. */
export type FromForm = { readonly type: "review"; readonly values: Values } | { readonly type: "apply" };

export type ToForm =
  | { readonly type: "sheet"; readonly sheet: Sheet }
  | { readonly type: "review"; readonly review: Review }
  | { readonly type: "read"; readonly start: number; readonly end: number }
  | { readonly type: "progress"; readonly text: string; readonly stays: boolean }
  | { readonly type: "refused"; readonly text: string }
  | { readonly type: "done"; readonly text: string; readonly path: string | undefined };
