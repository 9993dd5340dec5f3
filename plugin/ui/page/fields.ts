/** Renders the input fields of the web UI's forms. */
import { h, type VNode } from "preact";
import { useId } from "preact/hooks";
import type { Field, Row, Table, Values } from "../forms/model.ts";
import { type Content, el } from "./parts.ts";
import { shownFields } from "./shown.ts";

export type OnChange = (name: string, value: string | readonly Row[], file?: File) => void;

/** The key that flags a row which the user has added to a form's table. It cannot collide with a column's name. */
const IS_NEW = "+";

export function initialValues(fields: readonly Field[]): Values {
  return Object.fromEntries(fields.map(({ name, value = "", table }) => [name, table?.rows ?? value]));
}

export function fieldsOf(fields: readonly Field[], values: Values, onChange: OnChange): Content {
  return shownFields(fields, values).map((field) => {
    const { kind, name, label, hint, table } = field;
    const value = values[name] ?? "";
    if (kind === "heading") return el("div.part", { key: name }, el("h3", label), hint && el("p.note", hint));
    if (typeof value === "string") return h(Control, { key: name, field, value, onChange });
    return table && rowsOf(field, table, value, (rows) => onChange(name, rows));
  });
}

function rowsOf(
  { name, label }: Field,
  table: Table,
  rows: readonly Row[],
  set: (rows: readonly Row[]) => void,
): VNode {
  const { columns, keepsRows, addLabel } = table;
  const drawn = rows.map((row, index) => {
    const isNew = row[IS_NEW] !== undefined;
    const onChange: OnChange = (column, value) => set(rows.with(index, { ...row, [column]: String(value) }));
    const remove = { type: "button", onClick: () => set(rows.toSpliced(index, 1)), "aria-label": `Remove ${row.name}` };
    return el(
      "div.item",
      { role: "group", "aria-label": row.name },
      el(
        "div.cells",
        columns.map((field) =>
          h(Control, { field, value: row[field.name] ?? "", onChange, isFixed: field.fixed === true && !isNew }),
        ),
      ),
      el("button.quiet", { ...remove, disabled: keepsRows && !isNew }, "Remove"),
    );
  });
  const add = () => {
    const cells = columns.map((column) => [
      column.name,
      column.series ? freeName(column.series, [...table.rows, ...rows], rows.length) : (column.value ?? ""),
    ]);
    set([...rows, { ...Object.fromEntries(cells), [IS_NEW]: "" }]);
  };
  return el(
    "div.items",
    { key: name, role: "group", "aria-label": label },
    rows.length === 0 ? el("p.note", "No entries.") : drawn,
    el("button", { type: "button", onClick: add }, addLabel),
  );
}

function freeName(prefix: string, rows: readonly Row[], from: number): string {
  return rows.some(({ name }) => name === prefix + from) ? freeName(prefix, rows, from + 1) : prefix + from;
}

interface ControlProps {
  readonly field: Field;
  readonly value: string;
  readonly onChange: OnChange;
  readonly isFixed?: boolean;
}

function Control({ field, value, onChange, isFixed }: ControlProps): VNode {
  const { kind, name, label, hint, placeholder, required, choices, wide } = field;
  const id = useId();
  const onInput = ({ target }: Event) => {
    const { value: text, checked, files } = target as HTMLInputElement;
    const file = files?.[0];
    if (kind === "file") onChange(name, file ? `${file.size}:${file.lastModified}:${file.name}` : "", file);
    else onChange(name, kind === "toggle" ? (checked ? "on" : "") : text);
  };
  const common = { id, required, disabled: isFixed, onInput, "aria-describedby": hint && `${id}-hint` };
  const typed = { ...common, value, placeholder, spellcheck: false, autocapitalize: "off", autocomplete: "off" };
  const options = choices?.map((choice) => el("option", { value: choice.value }, choice.label));
  const controls: Partial<Record<Field["kind"], () => Content>> = {
    choice: () => el("select", { ...common, value }, options),
    toggle: () => el("input", { ...common, type: "checkbox", checked: value === "on" }),
    file: () => el("input", { ...common, type: "file" }),
    lines: () => el("textarea", { ...typed, rows: 2 }),
    number: () => el("input", { ...typed, type: "number", min: 0 }),
    password: () => el("input", { ...typed, type: "password", autocomplete: "new-password" }),
    text: () => [
      el("input", { ...typed, list: options && `${id}-list` }),
      options && el("datalist", { id: `${id}-list` }, options),
    ],
  };
  return el(
    `div.field.${kind}${wide || kind === "lines" ? ".wide" : ""}`,
    el("label", { for: id }, label),
    controls[kind]?.(),
    hint && el("p.note", { id: `${id}-hint` }, hint),
  );
}
