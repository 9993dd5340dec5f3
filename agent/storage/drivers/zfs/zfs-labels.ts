/** Sets ZFS user properties on snapshots, such as their stamps, with as few commands as possible. */
import { classify } from "../../../../lib/errors.ts";
import { batched } from "./batched.ts";
import { poolOf, type ZfsCli } from "./zfs-cli.ts";
import { editListing, type Listing } from "./zfs-listings.ts";

export interface Label {
  readonly snapshot: string;
  readonly property: string;
  /** If absent, the ZFS property is removed from the snapshot. */
  readonly value?: string | undefined;
}

/** A `zfs program` script that sets properties until one fails. Its arguments are triples: snapshot, name, value. */
const PROGRAM = `local argv = (...).argv
for i = 1, #argv, 3 do
  local snapshot, property, value = argv[i], argv[i + 1], argv[i + 2]
  if not zfs.exists(snapshot) then return "missing" end
  local errno = value == "" and zfs.sync.inherit(snapshot, property) or zfs.sync.set_prop(snapshot, property, value)
  if errno ~= 0 then return errno end
end
return "stored"`;

/** Sets snapshot properties in one pool, in order. On OpenZFS this takes one command and one transaction group. */
export async function storeLabels(zfs: ZfsCli, labels: readonly Label[]): Promise<void> {
  if (await storedByProgram(zfs, labels)) return;
  for (const label of labels) {
    const { snapshot, property, value } = label;
    const args = value === undefined ? ["inherit", property] : ["set", `${property}=${value}`];
    await zfs.changeListed([...args, snapshot], effectOf([label]));
  }
}

const batches = new WeakMap<ZfsCli, (pool: string, labels: readonly Label[]) => Promise<boolean>>();

/** Sets a snapshot property, batched with concurrent calls. If the batch fails, each caller retries alone. */
export async function storeLabelBatched(zfs: ZfsCli, label: Label): Promise<void> {
  if (!(await zfs.features()).openZfs) return storeLabels(zfs, [label]);
  const store =
    batches.get(zfs) ??
    batched((labels: Label[]) =>
      labels.length === 1 ? storeLabels(zfs, labels).then(() => true) : storedByProgram(zfs, labels),
    );
  batches.set(zfs, store);
  if (!(await store(poolOf(label.snapshot), [label]))) await storeLabels(zfs, [label]);
}

/** Sets all properties in one `zfs program`. False if that fails, as it may in a container: then use `zfs set`. */
async function storedByProgram(zfs: ZfsCli, labels: readonly Label[]): Promise<boolean> {
  if (labels.length < 2 || !(await zfs.features()).openZfs) return false;
  const snapshots = labels.map(({ snapshot }) => snapshot);
  const args = labels.flatMap(({ snapshot, property, value = "" }) => [snapshot, property, value]);
  const run = () => zfs.program(poolOf(snapshots[0] ?? ""), PROGRAM, args, "stored");
  try {
    await zfs.listings.change(snapshots, run, effectOf(labels));
    return true;
  } catch (error) {
    if (classify(error).reason === "CommandTimeout") throw error;
    return false;
  }
}

function effectOf(labels: readonly Label[]): (listing: Listing) => void {
  return (listing) => {
    for (const { snapshot, property, value } of labels) editListing(listing, snapshot, property, value);
  };
}
