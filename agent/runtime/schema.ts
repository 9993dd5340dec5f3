import { Ajv, type ErrorObject, type ValidateFunction } from "ajv";
import { QuorateError } from "../../lib/errors.ts";

/**
 * Checks a value in a message or a state file. Calling a schema returns only the parts of the value that it names, or
 * throws a ProtocolError. `at` is the place of the value in the message.
 */
export type Schema<T> = ((value: unknown, at: string) => T) & {
  readonly json: JsonSchema;
  /** The path of the first invalid field, such as `.volumes[0].name`. Empty for the value itself. */
  readonly invalidField: (value: unknown) => string | undefined;
};
export type Of<S> = S extends Schema<infer T> ? T : never;

interface JsonSchema {
  readonly properties?: Readonly<Record<string, JsonSchema>>;
  readonly items?: JsonSchema;
  readonly [keyword: string]: unknown;
}

type Optional<T> = Schema<T> & { readonly isOptional: true };
type Fields = Readonly<Record<string, Schema<unknown>>>;
type OptionalKeys<F> = { [K in keyof F]: F[K] extends { readonly isOptional: true } ? K : never }[keyof F];
type Shape<F> = { readonly [K in Exclude<keyof F, OptionalKeys<F>>]: Of<F[K]> } & {
  readonly [K in OptionalKeys<F>]?: Of<F[K]>;
};

const LONGEST_TEXT = 100_000;
/** A dataset may have 65,000 snapshots; how long a whole message may be is checked before it is parsed. */
const LONGEST_LIST = 200_000;

let ajv: Ajv | undefined;

export const number = schemaOf<number>({ type: "number" });
export const count = schemaOf<number>({ type: "integer", minimum: 0, maximum: Number.MAX_SAFE_INTEGER });
export const boolean = schemaOf<boolean>({ type: "boolean" });
export const text = schemaOf<string>({ type: "string", maxLength: LONGEST_TEXT });

export function longText(maxLength: number): Schema<string> {
  return schemaOf({ type: "string", maxLength });
}

/** Exactly this value. For flags that are either present or absent. */
export function only<T extends boolean>(expected: T): Schema<T> {
  return schemaOf({ const: expected });
}

/** A text for which this holds. @param check may throw an error of its own, which says more */
export function textThat(check: (value: string) => boolean): Schema<string> {
  return schemaOf({ ...text.json, satisfies: check });
}

export function list<T>(item: Schema<T>): Schema<readonly T[]> {
  return schemaOf({ type: "array", maxItems: LONGEST_LIST, items: item.json });
}

/** A field that may be left out. */
export function optional<T>(schema: Schema<T>): Optional<T> {
  return Object.assign(schemaOf<T>(schema.json), { isOptional: true as const });
}

/** Make it once, not for each message: ajv keeps every schema that it has compiled. */
export function record<F extends Fields>(fields: F): Schema<Shape<F>> {
  const entries = Object.entries(fields);
  return schemaOf({
    type: "object",
    properties: Object.fromEntries(entries.map(([name, { json }]) => [name, json])),
    required: entries.filter(([, schema]) => !("isOptional" in schema)).map(([name]) => name),
  });
}

/** Compiled at its first use, so that the agent's start does not pay for it. */
function schemaOf<T>(json: JsonSchema): Schema<T> {
  let validate: ValidateFunction | undefined;
  const invalidField = (value: unknown) => {
    validate ??= compile(json);
    return validate(value) ? undefined : fieldOf(validate.errors?.[0]);
  };
  const parse = (value: unknown, at: string): T => {
    const field = invalidField(value);
    if (field === undefined) return namedParts(json, value) as T;
    throw new QuorateError("ProtocolError", `malformed ${at}${field} in a message of the transfer protocol`);
  };
  return Object.assign(parse, { json, invalidField });
}

function compile(json: JsonSchema): ValidateFunction {
  // Without the meta-schema, which is larger than all of ours. Lengths count UTF-16 units, which needs no pass over the
  // text.
  ajv ??= new Ajv({ meta: false, validateSchema: false, unicode: false, logger: false }).addKeyword({
    keyword: "satisfies",
    type: "string",
    errors: false,
    validate: (check: (value: string) => boolean, value: string) => check(value),
  });
  return ajv.compile(json);
}

/** A copy: ajv's `removeAdditional` would change the message, which several schemas read. */
function namedParts({ properties, items }: JsonSchema, value: unknown): unknown {
  if (items !== undefined) return (value as readonly unknown[]).map((each) => namedParts(items, each));
  if (properties === undefined) return value;
  const given = value as Readonly<Record<string, unknown>>;
  const present = Object.entries(properties).filter(([name]) => given[name] !== undefined);
  return Object.fromEntries(present.map(([name, json]) => [name, namedParts(json, given[name])]));
}

function fieldOf(error: ErrorObject | undefined): string {
  const path = (error?.instancePath ?? "").replace(/\/(\d+)/g, "[$1]").replaceAll("/", ".");
  return path + (error?.keyword === "required" ? `.${error.params.missingProperty}` : "");
}
