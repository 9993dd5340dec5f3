/** The web UI's forms for a guest's BackupPolicy and SnapshotPolicy. They refuse edits that would shorten retention. */
import {
  BACKUP_POLICIES,
  BACKUP_STORES,
  BACKUPS,
  type BackupPolicy,
  GUEST_SNAPSHOTS,
  type Guest,
  hasKeepRule,
  isSelected,
  type KeepRules,
  POLICY_LABEL,
  SNAPSHOT_POLICIES,
  type SnapshotPolicy,
} from "../../../crds/index.ts";
import type { ResourceType } from "../../../lib/kube/index.ts";
import { usageError } from "../../shared/failures.ts";
import { joined } from "../views/scene.ts";
import { type Context, choice, field, type GuestForm, guestOf, heading, list, namesOf } from "./form.ts";
import { type Keeping, shortenedRule } from "./history.ts";
import type { Input } from "./input.ts";
import type { Field } from "./model.ts";
import { ownChanges, ownPolicy } from "./own-policy.ts";
import { nextRuns, nowSeconds, POLICY_SCHEDULES, scheduleField, timeZoneField } from "./timing.ts";

type Scheduled = BackupPolicy | SnapshotPolicy;

interface Kind {
  readonly type: ResourceType<Scheduled>;
  readonly noun: "Backup" | "Snapshot";
  readonly intro: string;
  readonly schedule: string;
  readonly retention: KeepRules;
  readonly rules: readonly (keyof KeepRules)[];
  /**
   * Whether a policy named after the guest has made backups or snapshots that still exist. A new policy of that name
   * would apply its retention to them.
   */
  readonly hasMadeSome: (context: Context) => Promise<boolean>;
  readonly ownFields?: (context: Context, policy: Scheduled | undefined) => Promise<Field[]>;
}

const RULES = {
  last: "Latest",
  hourly: "Hourly",
  daily: "Daily",
  weekly: "Weekly",
  monthly: "Monthly",
  yearly: "Yearly",
};

export const backups: GuestForm = formOf({
  type: BACKUP_POLICIES,
  noun: "Backup",
  intro: "The guest is backed up while it runs.",
  schedule: "02:00",
  retention: { daily: 7, weekly: 4, monthly: 6 },
  rules: ["last", "daily", "weekly", "monthly", "yearly"],
  hasMadeSome: async (context) =>
    (await list(context, BACKUPS)).some(({ spec }) => spec.policyName === context.subject),
  async ownFields(context, policy) {
    const stores =
      policy?.kind === "BackupPolicy" ? [policy.spec.storeName] : namesOf(await list(context, BACKUP_STORES));
    if (stores.length === 0)
      throw usageError("the cluster has no BackupStore; create one first (docs/how-to/backups.md)");
    return [choice("storeName", "Store", stores, { wide: true })];
  },
});

export const snapshots: GuestForm = formOf({
  type: SNAPSHOT_POLICIES,
  noun: "Snapshot",
  intro: "Snapshots stay on the guest's own storage, so they do not replace backups.",
  schedule: "hourly",
  retention: { hourly: 24, daily: 7 },
  rules: ["last", "hourly", "daily", "weekly", "monthly", "yearly"],
  hasMadeSome: async (context) =>
    (await list(context, GUEST_SNAPSHOTS)).some(({ metadata }) => metadata.labels?.[POLICY_LABEL] === context.subject),
});

function formOf(kind: Kind): GuestForm {
  const { type, noun, intro } = kind;
  return {
    label: `${noun} schedule`,
    needs: [type],
    summary(guest, { safeguards }) {
      const policies = safeguards.filter((each): each is Scheduled => each.kind === type.kind);
      return guest.spec.volumes?.length ? selecting(policies, guest).map(describe).join("\n") || "None" : undefined;
    },
    async open(context) {
      const [guest, policies] = await Promise.all([guestOf(context), list(context, type)]);
      const policy = ownPolicy(policies, guest);
      const others = namesOf(selecting(policies, guest).filter((each) => each !== policy));
      return {
        title: `${noun} schedule of ${context.subject}`,
        intro:
          others.length === 0
            ? intro
            : `${intro} This schedule is in addition to that of ${type.kind} ${others.join(", ")}.`,
        fields: [...((await kind.ownFields?.(context, policy)) ?? []), ...fieldsOf(kind, policy)],
        async plan(input) {
          const [schedule, timeZone] = [input.given("schedule"), input.given("timeZone")];
          const next = nextRuns(schedule, timeZone);
          const retention = retentionOf(input, kind, policy);
          if (policy === undefined && retention !== undefined && (await kind.hasMadeSome(context)))
            throw usageError(
              `an earlier ${type.kind} "${context.subject}" has left ${noun.toLowerCase()}s, which this retention could delete; create the policy with kubectl`,
            );
          if (policy !== undefined && retention !== undefined)
            await requireSameHistory(context, kind, policy, { schedule, timeZone, retention });
          const suspend = policy && input.isOn("suspend");
          const spec = { storeName: input.text("storeName"), schedule, timeZone, retention, suspend };
          return { changes: await ownChanges(context, guest, type, policy, spec), notes: suspend ? [] : [next] };
        },
      };
    },
  };
}

function selecting(policies: readonly Scheduled[], guest: Guest): Scheduled[] {
  return policies.filter(({ spec }) => isSelected(spec.guestSelector, guest));
}

function describe({ metadata, spec }: Scheduled): string {
  const counts = new Map(Object.entries(spec.retention ?? {}));
  const kept = Object.entries(RULES).flatMap(([rule, label]) =>
    counts.get(rule) ? `${counts.get(rule)} ${label.toLowerCase()}` : [],
  );
  const where = "storeName" in spec ? ` to ${spec.storeName}` : "";
  return joined(
    [
      `${spec.schedule} (${spec.timeZone})${where}`,
      `keeps ${kept.join(", ") || "all"}`,
      `by policy ${metadata.name}`,
      spec.suspend && "suspended",
    ],
    "; ",
  );
}

function fieldsOf({ schedule, retention, rules }: Kind, policy: Scheduled | undefined): Field[] {
  const kept: KeepRules = policy ? (policy.spec.retention ?? {}) : retention;
  return [
    scheduleField("schedule", "Schedule", policy?.spec.schedule ?? schedule, POLICY_SCHEDULES),
    timeZoneField(policy?.spec.timeZone),
    ...(policy ? [field("toggle", "suspend", "Suspended", { value: policy.spec.suspend ? "on" : "" })] : []),
    heading("How many to keep", {
      hint: "What any rule keeps stays, and the rest is deleted. Once applied, these numbers can be lowered only with kubectl.",
    }),
    ...rules.map((rule) => field("number", rule, RULES[rule], { value: kept[rule]?.toString() })),
  ];
}

/** The retention entered in the form; undefined keeps all backups. Throws if it keeps less than the present policy. */
function retentionOf(input: Input, { noun, rules }: Kind, policy: Scheduled | undefined): KeepRules | undefined {
  const given = rules.filter((rule) => input.count(rule) !== undefined);
  if (given.length === 0 && noun === "Snapshot")
    throw usageError("snapshots need a retention; fill in at least one of its numbers");
  if (given.length === 0) return undefined;
  if (given.every((rule) => input.count(rule) === 0))
    throw usageError(`a retention of only zeros would keep no ${noun.toLowerCase()}; set at least one number above 0`);
  const before: KeepRules | undefined = policy?.spec.retention;
  const isShorter = !hasKeepRule(before) || rules.some((rule) => (input.count(rule) ?? 0) < (before[rule] ?? 0));
  if (policy !== undefined && isShorter)
    throw usageError(`a shorter retention deletes ${noun.toLowerCase()}s; to do that: ${editCommand(policy)}`);
  return Object.fromEntries(given.map((rule) => [rule, input.count(rule)]));
}

/** Throws a usage error if the new schedule or time zone would expire backups or snapshots that the policy keeps. */
async function requireSameHistory(
  context: Context,
  { noun, hasMadeSome }: Kind,
  policy: Scheduled,
  next: Keeping & { readonly timeZone: string },
): Promise<void> {
  const { schedule, timeZone, retention = {} } = policy.spec;
  const things = `${noun.toLowerCase()}s`;
  const rule = shortenedRule({ schedule, retention }, next, nowSeconds());
  if (rule !== undefined)
    throw usageError(
      `with this schedule, "${RULES[rule]}" covers a shorter time, which deletes older ${things}; raise the numbers to cover the same time, or use: ${editCommand(policy)}`,
    );
  // Changing a policy's time zone can delete backups or snapshots. A retention rule such as `daily` keeps one per day,
  // and two from different days may fall on the same day in the new zone.
  const usesCalendar = Object.entries(retention).some(([name, count]) => name !== "last" && count > 0);
  if (next.timeZone !== timeZone && usesCalendar && (await hasMadeSome(context)))
    throw usageError(`another time zone can delete ${things} that are kept now; to do that: ${editCommand(policy)}`);
}

function editCommand({ kind, metadata }: Scheduled): string {
  return `kubectl edit ${kind.toLowerCase()} ${metadata.name} -n ${metadata.namespace}`;
}
