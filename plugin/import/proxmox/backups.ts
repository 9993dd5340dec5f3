/** Converts the jobs of jobs.cfg and vzdump.cron to BackupPolicies, and shared folders to BackupStores. Pure. */

import { classify } from "../../../lib/errors.ts";
import { parseSchedule } from "../../../lib/schedule/index.ts";
import { type Manifest, quoted } from "../manifests.ts";
import { labelOf, uniqueNames } from "../names.ts";
import { bandwidthOf, type Context } from "./context.ts";
import { parseCron } from "./cron.ts";
import { parseSections, percentDecoded } from "./formats.ts";
import { type Guest, type Guests, POOL_LABEL, poolLabel } from "./guests.ts";
import type { Leftovers, Settings } from "./settings.ts";
import type { Storage, Storages } from "./storages.ts";

/** The prefix of the Guest labels by which an imported BackupPolicy includes or excludes individual guests. */
const JOB_PREFIX = "backup.quorate.dev/";
const ALERTS = "use the alerts of the chart (docs/reference/metrics.md)";

const LEFTOVERS: Leftovers = {
  defaults: { mode: "snapshot", "repeat-missed": "1", remove: "1", protected: "0" },
  advice: {
    mailto: ALERTS,
    mailnotification: ALERTS,
    "notification-mode": ALERTS,
    "notification-target": ALERTS,
    mode: "a backup is made from a snapshot while the guest runs; enable its guest agent for a consistent one",
    "repeat-missed": "missed runs are always made up for by one",
    script: "Quorate runs no scripts for a backup; do its work in another way",
  },
};

export function backupsOf(context: Context, guests: Guests, storages: Storages): Manifest[] {
  const { files, notices } = context;
  const jobs = [
    ...parseSections("jobs.cfg", files.get("jobs.cfg"), notices),
    ...parseCron(files.get("vzdump.cron"), notices),
  ];
  const stores = new Map<string, Manifest | undefined>();
  const names = uniqueNames(jobs, 63, ({ id }) => ({ wanted: id, fallback: "backup" }));
  const policies = [...names].flatMap(([{ type, id, settings }, name]): Manifest[] => {
    const leaveOut = (why: string) => {
      settings.drop(`job ${id} is left out: ${why}`);
      return [];
    };
    if (type !== "vzdump") return leaveOut(`Quorate has no jobs of type ${type}`);
    const schedule = (settings.text("schedule") ?? "").split(/\s+/).join(" ");
    const problem = problemOf(schedule);
    if (problem !== undefined) return leaveOut(`${problem}. Write a BackupPolicy for it`);
    const guestSelector = selectorOf(settings, `${JOB_PREFIX}${name}`, context, guests);
    if (guestSelector === undefined) return leaveOut("none of its guests is taken over");
    const storageId = settings.text("storage") ?? "local";
    const storage = storages.get(storageId);
    const storeName = storage?.name ?? (labelOf(storageId, 40) || "backups");
    if (!stores.has(storeName)) stores.set(storeName, storeOf(storeName, storage, settings, context));
    const spec = {
      guestSelector,
      storeName,
      schedule,
      timeZone: context.timeZone,
      retention: retentionOf(settings, storage),
      bandwidth: bandwidthOf((settings.decimal("bwlimit") ?? 0) * 1024),
      suspend: settings.flag("enabled") === false || undefined,
    };
    const notes = notices.notes(settings.place, percentDecoded(settings.text("comment") ?? ""));
    // Skip the job's compression settings without a warning, because Quorate's backups (restic) are always compressed.
    settings.ignore("compress", "zstd", "pigz", "quiet", "id");
    settings.finish(LEFTOVERS);
    return [{ kind: "BackupPolicy", name, notes, spec }];
  });
  return [...[...stores.values()].flatMap((store) => store ?? []), ...policies];
}

function problemOf(schedule: string): string | undefined {
  try {
    parseSchedule(schedule);
    return schedule.length <= 128 ? undefined : "its schedule is too long";
  } catch (error) {
    return classify(error).message.slice(0, 400);
  }
}

/** The guest selector for a backup job, adding labels to guests as needed. Undefined if it selects no guest. */
function selectorOf(settings: Settings, label: string, { nodes }: Context, guests: Guests): object | undefined {
  const named = (key: string) =>
    settings.list(key).flatMap((id): Guest[] => {
      const guest = guests.find(id);
      if (typeof guest === "string" && key === "vmid") settings.note(key, `${guest}, so it gets no backups`);
      return typeof guest === "string" ? [] : [guest];
    });
  const [listed, excluded, pool, node] = [
    named("vmid"),
    named("exclude"),
    settings.text("pool"),
    settings.text("node"),
  ];
  const isAll = settings.flag("all") === true || settings.list("exclude").length > 0;
  if (node === undefined && pool !== undefined) return { matchLabels: { [POOL_LABEL]: poolLabel(pool) } };
  if (node === undefined && isAll) {
    for (const { labels } of excluded) labels[label] = "false";
    return excluded.length === 0 ? {} : { matchExpressions: [{ key: label, operator: "NotIn", values: ["false"] }] };
  }
  const inPool = guests.taken.filter(({ labels }) => labels[POOL_LABEL] === poolLabel(pool ?? ""));
  const wanted =
    pool !== undefined ? inPool : isAll ? guests.taken.filter((guest) => !excluded.includes(guest)) : listed;
  const selected = wanted.filter((guest) => node === undefined || guest.node === nodes.get(node));
  if (node !== undefined)
    settings.note(
      "node",
      `the policy is for the guests that are on ${quoted(node)} at present, wherever they move; give others the label ${label}=true`,
    );
  for (const { labels } of selected) labels[label] = "true";
  return selected.length === 0 ? undefined : { matchLabels: { [label]: "true" } };
}

/** The job's retention, or else that of its storage. Undefined means that all backups are kept. */
function retentionOf(job: Settings, storage: Storage | undefined): object | undefined {
  const settings = [job, storage?.settings].find(
    (each) => each !== undefined && each.keys(/^(prune-backups|maxfiles)$/).length > 0,
  );
  if (settings === undefined || job.flag("remove") === false) return undefined;
  const rules = settings.options("prune-backups");
  const counts = ["last", "daily", "weekly", "monthly", "yearly"].map(
    (rule) => [rule, rules.integer(`keep-${rule}`, 0, 1000)] as const,
  );
  const last = settings.integer("maxfiles", 0, 1000);
  if (rules.flag("keep-all") === true) return undefined;
  const kept = counts.filter(([, count]) => count);
  if (rules.keys(/^keep-hourly$/).length > 0) rules.note("keep-hourly", "not taken over; raise retention.last instead");
  if (kept.length > 1)
    rules.say(
      "one backup counts for all rules that keep it, and in Proxmox VE only for the first; raise the numbers to reach back as far",
    );
  return kept.length > 0 ? Object.fromEntries(kept) : last ? { last } : undefined;
}

/** The BackupStore for a folder that all nodes share. It stays unused until the user creates its Secret. */
function storeOf(name: string, storage: Storage | undefined, job: Settings, { nodes }: Context): Manifest | undefined {
  const { path = "", isShared, nodeNames } = storage ?? {};
  const isOneFolder = isShared === true || (nodeNames?.length ?? nodes.size) === 1;
  if (!isOneFolder || nodeNames?.length === 0 || !/^(\/[\w+-][\w.+-]*)+$/.test(path) || path.length > 500)
    return void job.note(
      "storage",
      `it is not a folder that all nodes share; write a BackupStore named ${name} (docs/how-to/backups.md). The old backups stay readable only for Proxmox VE`,
    );
  const secretName = `backup-${name}`;
  job.note(
    "storage",
    `new backups go to ${path}/quorate; mount it on the nodes, create that folder, then: kubectl create secret generic ${secretName} --from-literal=RESTIC_PASSWORD=… The old backups stay readable only for Proxmox VE`,
  );
  return { kind: "BackupStore", name, spec: { folder: { path: `${path}/quorate` }, secretName, nodeNames } };
}
