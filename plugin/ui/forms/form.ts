/** A form consists of fields, and a function from their values to object changes. `socket.ts` runs all forms. */
import { GUEST_MIRRORS, GUESTS, type Guest, isStandby } from "../../../crds/index.ts";
import type { KubeObject, ResourceType } from "../../../lib/kube/index.ts";
import type { SessionContext } from "../../console/index.ts";
import { notFound, usageError } from "../../shared/failures.ts";
import type { Printer } from "../../shared/printer.ts";
import type { Scene } from "../views/scene.ts";
import type { Change } from "./changes.ts";
import type { Input } from "./input.ts";
import type { Choice, Field, Sheet } from "./model.ts";

export interface Context extends SessionContext {
  /** The name of the object that the form edits. */
  readonly subject: string;
  readonly printer: Printer;
  /** Reads the file that the user has chosen in the browser. */
  readonly readFile: (bytes: number) => AsyncIterator<Buffer>;
}

export interface Plan {
  readonly changes: readonly Change[];
  readonly notes?: readonly string[];
  readonly warnings?: readonly string[];
  /** Further work after the changes are committed, such as an upload. Returns the message for the user. */
  readonly finish?: () => Promise<string>;
  /** The web UI page that shows the submitted form's result, such as `guests/web1`. */
  readonly path?: string;
}

export interface OpenForm extends Sheet {
  /** Computes object changes from the form's values, for the preview and again on submit. Writes nothing; may throw. */
  readonly plan: (input: Input) => Plan | Promise<Plan>;
}

export interface Form {
  readonly label: string;
  /** The kinds that the user must be allowed to create for the form to be offered. */
  readonly needs: readonly ResourceType[];
  /** Reads the cluster, and builds the form's fields. @throws QuorateError if the form cannot be used */
  readonly open: (context: Context) => Promise<OpenForm>;
}

export interface GuestForm extends Form {
  /** Summarizes the guest's current value of what the form edits. Undefined if the form does not apply to the guest. */
  readonly summary: (guest: Guest, scene: Scene) => string | undefined;
}

export function field(kind: Field["kind"], name: string, label: string, more: Partial<Field> = {}): Field {
  return { kind, name, label, ...more };
}

export function heading(label: string, more: Partial<Field> = {}): Field {
  return field("heading", label, label, more);
}

/** Builds a drop-down field, which defaults to its first choice. @param choices values, or [value, label] pairs */
export function choice(
  name: string,
  label: string,
  choices: readonly (string | readonly [string, string])[],
  more: Partial<Field> = {},
): Field {
  const all = choicesOf(choices);
  return field("choice", name, label, { ...more, choices: all, value: more.value ?? all[0]?.value });
}

export function choicesOf(choices: readonly (string | readonly [string, string])[]): Choice[] {
  return [...new Set(choices)].map((each) =>
    typeof each === "string" ? { value: each, label: each } : { value: each[0], label: each[1] },
  );
}

export function namesOf(objects: readonly KubeObject[]): string[] {
  return objects.map(({ metadata }) => metadata.name);
}

export async function list<T extends KubeObject>({ client, namespace }: Context, type: ResourceType<T>): Promise<T[]> {
  return (await client.list(type, { namespace })).items;
}

/** Reads the object that the form edits. @throws QuorateError …NotFound */
export async function subjectOf<T extends KubeObject>(context: Context, type: ResourceType<T>): Promise<T> {
  const { client, namespace, subject: name } = context;
  const found = name === "" ? undefined : await client.get(type, { namespace, name });
  if (found === undefined) throw notFound(type.kind, type.plural, name, namespace);
  return found;
}

/** Reads the Guest that a form edits. Throws at a mirror's standby site, where a promotion would overwrite the edit. */
export async function guestOf(context: Context): Promise<Guest> {
  const guest = await subjectOf(context, GUESTS);
  const mirror = await context.client.get(GUEST_MIRRORS, guest.metadata);
  if (isStandby(mirror, guest))
    throw usageError(
      `this site is the standby of ${context.subject}, so its mirror would overwrite a change; edit it at "${mirror?.spec.peerName}"`,
    );
  return guest;
}
