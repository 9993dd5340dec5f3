import { QuorateError } from "../../../lib/errors.ts";

/**
 * Checks a value in a message. A schema returns only the parts of the value that it names, or throws. `at` is the place of the value in the
 * message.
 */
export type Schema<T> = (value: unknown, at: string) => T;
export type Of<S> = S extends Schema<infer T> ? T : never;

type Optional<T> = Schema<T> & { readonly isOptional: true };
type Fields = Readonly<Record<string, Schema<unknown>>>;
type OptionalKeys<F> = { [K in keyof F]: F[K] extends { readonly isOptional: true } ? K : never }[keyof F];
type Shape<F> = { readonly [K in Exclude<keyof F, OptionalKeys<F>>]: Of<F[K]> } & {
  readonly [K in OptionalKeys<F>]?: Of<F[K]>;
};

const LONGEST_TEXT = 100_000;
/** A dataset may have 65,000 snapshots; how long a whole message may be is checked before it is parsed. */
const LONGEST_LIST = 200_000;

export const number: Schema<number> = (value, at) => {
  if (typeof value === "number" && Number.isFinite(value)) return value;
  throw malformed(at);
};

export const boolean: Schema<boolean> = (value, at) => {
  if (typeof value === "boolean") return value;
  throw malformed(at);
};

export const text: Schema<string> = (value, at) => {
  if (typeof value === "string" && value.length <= LONGEST_TEXT) return value;
  throw malformed(at);
};

/** Exactly this value. For flags that are either present or absent. */
export function only<T extends boolean>(expected: T): Schema<T> {
  return (value, at) => {
    if (value === expected) return expected;
    throw malformed(at);
  };
}

/** A text for which this holds. @param check may throw an error of its own, which says more */
export function textThat(check: (value: string) => boolean): Schema<string> {
  return (value, at) => {
    const found = text(value, at);
    if (check(found)) return found;
    throw malformed(at);
  };
}

export function list<T>(item: Schema<T>): Schema<readonly T[]> {
  return (value, at) => {
    if (!Array.isArray(value) || value.length > LONGEST_LIST) throw malformed(at);
    return value.map((each, index) => item(each, `${at}[${index}]`));
  };
}

/** A field that may be left out. */
export function optional<T>(schema: Schema<T>): Optional<T> {
  return Object.assign((value: unknown, at: string) => schema(value, at), { isOptional: true as const });
}

export function record<F extends Fields>(fields: F): Schema<Shape<F>> {
  return (value, at) => {
    if (typeof value !== "object" || value === null || Array.isArray(value)) throw malformed(at);
    const given = value as Readonly<Record<string, unknown>>;
    const found = Object.entries(fields).flatMap(([name, schema]) =>
      given[name] === undefined && "isOptional" in schema
        ? []
        : [[name, schema(given[name], `${at}.${name}`)] as const],
    );
    return Object.fromEntries(found) as Shape<F>;
  };
}

function malformed(at: string): QuorateError {
  return new QuorateError("ProtocolError", `malformed ${at} in a message of the transfer protocol`);
}
