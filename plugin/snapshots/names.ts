/**
 * Lets several guests use one snapshot name, although object names are unique in a namespace. The first GuestSnapshot
 * gets the plain name, and later ones `GUEST.NAME`. That qualified form can address any of them.
 */
import { GUEST_SNAPSHOTS, type GuestSnapshot } from "../../crds/index.ts";
import { QuorateError } from "../../lib/errors.ts";
import type { KubeApi } from "../../lib/kube/index.ts";
import { notFound, usageError } from "../shared/failures.ts";

interface Place {
  readonly client: Pick<KubeApi, "list">;
  readonly namespace: string;
}

/** The object name for a new snapshot. @throws QuorateError NameTaken */
export async function nameForNew({ client, namespace }: Place, guest: string, name: string): Promise<string> {
  const { items } = await client.list(GUEST_SNAPSHOTS, { namespace });
  const qualified = qualify(guest, name);
  const taken = items.find((each) => each.metadata.name === qualified || qualifiedName(each) === qualified);
  if (taken === undefined) return items.some((each) => isCalled(each, name)) ? qualified : name;
  const message = `${name}: Guest "${taken.spec.guestName}" has a snapshot of this name; choose another`;
  throw new QuorateError("NameTaken", message);
}

/**
 * Finds one snapshot. An ambiguous name is an error, because the caller may restore or destroy the result.
 * @param args `NAME`, `GUEST.NAME`, or `GUEST` and `NAME`
 * @throws QuorateError Usage, GuestSnapshotNotFound
 */
export async function findSnapshot({ client, namespace }: Place, ...args: readonly string[]): Promise<GuestSnapshot> {
  if (args.length > 2) throw usageError("name one snapshot: NAME, GUEST.NAME or GUEST NAME");
  const [first = "", second] = args;
  const name = second === undefined ? first : qualify(first, second);
  const all = await client.list(GUEST_SNAPSHOTS, { namespace });
  const items = all.items.filter(({ spec }) => second === undefined || spec.guestName === first);
  const exact = items.find(({ metadata }) => metadata.name === name);
  const found = exact ?? items.find((each) => qualifiedName(each) === name);
  const others = items.filter((each) => each !== found && isCalled(each, name));
  if (others.length > 0) {
    const choices = [...(found ? [found] : []), ...others].map(qualifiedName).join(" or ");
    throw usageError(`name the snapshot "${name}" with its guest: ${choices}`);
  }
  if (found === undefined) throw notFound("GuestSnapshot", "guestsnapshots", name, namespace);
  return found;
}

function isCalled({ metadata, spec }: GuestSnapshot, name: string): boolean {
  return metadata.name === name || metadata.name === `${spec.guestName}.${name}`;
}

function qualifiedName({ metadata, spec }: GuestSnapshot): string {
  return qualify(spec.guestName, metadata.name);
}

function qualify(guest: string, name: string): string {
  return name.startsWith(`${guest}.`) ? name : `${guest}.${name}`;
}
