/** Converts Proxmox VE's replication.cfg to ReplicationJobs. Pure. */
import { readSchedule } from "../../../controllers/replication/index.ts";
import { type Manifest, quoted } from "../manifests.ts";
import { bandwidthOf, type Context } from "./context.ts";
import { parseSections, percentDecoded, type Section } from "./formats.ts";
import type { Guest, Guests } from "./guests.ts";
import type { Settings } from "./settings.ts";
import { isOn, type StorageSpec } from "./storages.ts";

const FILE = "replication.cfg";

export interface JobContext {
  readonly guests: Guests;
  readonly underHa: ReadonlySet<Guest>;
  readonly storages: readonly StorageSpec[];
  /** The `spec.transfer` for every imported ReplicationJob, from the replication settings in datacenter.cfg. */
  readonly transfer: object | undefined;
}

export function replicationOf(context: Context, jobContext: JobContext): Manifest[] {
  const jobs = new Map<string, Manifest>();
  const copied = new Set<Guest>();
  for (const section of parseSections(FILE, context.files.get(FILE), context.notices)) {
    const { id, settings } = section;
    const ends = endsOf(section, context, jobContext);
    const name = typeof ends === "string" ? "" : `${ends.guest.name}.${ends.target}`;
    if (typeof ends === "string" || jobs.has(name)) {
      settings.drop(
        `job ${id} is left out: ${typeof ends === "string" ? ends : "another one has the same guest and target"}`,
      );
      continue;
    }
    const spec = {
      guestName: ends.guest.name,
      targetNodeName: ends.target,
      schedule: scheduleOf(settings, context),
      timeZone: context.timeZone,
      bandwidth: bandwidthOf(Math.round((settings.decimal("rate") ?? 0) * 1e6)),
      suspend: settings.flag("disable") || undefined,
      transfer: jobContext.transfer,
    };
    const notes = context.notices.notes(settings.place, percentDecoded(settings.text("comment") ?? ""));
    settings.finish({ advice: {} });
    jobs.set(name, { kind: "ReplicationJob", name, notes, spec });
    if (spec.suspend === undefined) copied.add(ends.guest);
  }
  warnOfUncopied(context, jobContext, copied);
  return [...jobs.values()];
}

function warnOfUncopied(context: Context, jobContext: JobContext, copied: ReadonlySet<Guest>): void {
  for (const guest of jobContext.underHa) {
    const isLocal = (storageName: string) =>
      jobContext.storages.find(({ name }) => name === storageName)?.shared !== true;
    const alone = guest.volumes.filter(
      ({ storageName, replicate }) => isLocal(storageName) && (replicate === false || !copied.has(guest)),
    );
    if (alone.length > 0)
      context.notices.add(
        { file: guest.startup.place.file },
        `${guest.name} is under HA, but cannot fail over: volume ${alone.map(({ name }) => name).join(", ")} has no copy. Replicate it, or set ifMissing: CreateEmpty if its data may be lost`,
      );
  }
}

/** @returns the job's guest and target node, or the reason why it cannot be imported */
function endsOf(
  { id, settings }: Section,
  { nodes }: Context,
  jobContext: JobContext,
): { guest: Guest; target: string } | string {
  if (settings.text("remove_job") !== undefined) return "it is being removed";
  const guest = jobContext.guests.find(id.replace(/-[0-9]+$/, ""));
  if (typeof guest === "string") return guest;
  const [source = "", wanted = ""] = [settings.text("source"), settings.text("target")];
  // Swap the job's source and target if its guest is already on the target node. After a failover, Proxmox VE updates
  // replication.cfg only when the job next runs.
  const isReversed = nodes.get(wanted) === guest.node;
  const target = nodes.get(isReversed ? source : wanted);
  if (target === undefined || target === guest.node)
    return `${quoted(wanted)} is ${isReversed ? "the guest's own node" : "no node of the cluster"}; write a ReplicationJob to another one`;
  if (isReversed) settings.note("target", `the guest is on ${guest.node}, so the job copies to ${target}`);
  for (const { name, storageName, replicate } of guest.volumes) {
    const storage = jobContext.storages.find((each) => each.name === storageName);
    if (replicate === false || storage?.shared === true) continue;
    if (storage === undefined || storage.type === "Directory" || !isOn(target, storage))
      settings.say(
        `volume ${name} cannot be copied to ${target}; it needs a storage of ZFS or btrfs that both nodes have`,
      );
  }
  return { guest, target };
}

function scheduleOf(settings: Settings, { timeZone = "UTC", wallMs }: Context): string {
  const schedule = (settings.text("schedule") ?? "*/15").split(/\s+/).join(" ");
  const read = readSchedule({ schedule, timeZone }, wallMs);
  if ("schedule" in read && schedule.length <= 128) return schedule;
  const problem = "problem" in read ? read.problem : "it is too long";
  const instead = problem.includes("more than a week") ? "weekly" : "*/15";
  settings.note("schedule", `becomes "${instead}": ${problem.slice(0, 400)}`);
  return instead;
}
