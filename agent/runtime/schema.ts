import { Ajv, type ErrorObject, type ValidateFunction } from "ajv";
import { QuorateError } from "../../lib/errors.ts";

/**
 * Validates a value in a message or a state file. Calling a schema returns the value without undeclared fields, or
 * throws a ProtocolError. `at` is the value's path, for the error message.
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
/** The most items in a validated list. It is generous, because a ZFS dataset may have 65,000 snapshots. */
const LONGEST_LIST = 200_000;

let ajv: Ajv | undefined;

export const number = schemaOf<number>({ type: "number" });
export const count = schemaOf<number>({ type: "integer", minimum: 0, maximum: Number.MAX_SAFE_INTEGER });
export const boolean = schemaOf<boolean>({ type: "boolean" });
export const text = schemaOf<string>({ type: "string", maxLength: LONGEST_TEXT });

export function longText(maxLength: number): Schema<string> {
  return schemaOf({ type: "string", maxLength });
}

/** Accepts only this value. For flags that are either present or absent. */
export function only<T extends boolean>(expected: T): Schema<T> {
  return schemaOf({ const: expected });
}

/** Accepts a string that passes `check`, which may also throw a more specific error. */
export function textThat(check: (value: string) => boolean): Schema<string> {
  return schemaOf({ ...text.json, satisfies: check });
}

export function list<T>(item: Schema<T>): Schema<readonly T[]> {
  return schemaOf({ type: "array", maxItems: LONGEST_LIST, items: item.json });
}

export function optional<T>(schema: Schema<T>): Optional<T> {
  return Object.assign(schemaOf<T>(schema.json), { isOptional: true as const });
}

/** The schema of an object with these fields. Create it once, not per message: Ajv retains each compiled schema. */
export function record<F extends Fields>(fields: F): Schema<Shape<F>> {
  const entries = Object.entries(fields);
  return schemaOf({
    type: "object",
    properties: Object.fromEntries(entries.map(([name, { json }]) => [name, json])),
    required: entries.filter(([, schema]) => !("isOptional" in schema)).map(([name]) => name),
  });
}

/** Wraps a JSON schema. It is compiled on first use, to keep the agent's startup fast. */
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
  // For speed, skip compiling JSON Schema's large meta-schema, and measure strings by `length`, not by code points.
  ajv ??= new Ajv({ meta: false, validateSchema: false, unicode: false, logger: false }).addKeyword({
    keyword: "satisfies",
    type: "string",
    errors: false,
    validate: (check: (value: string) => boolean, value: string) => check(value),
  });
  return ajv.compile(json);
}

/** Copies only the fields that the schema declares. Ajv's `removeAdditional` would mutate the shared original. */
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
