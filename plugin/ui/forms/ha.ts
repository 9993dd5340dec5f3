/** The forms for HAResources and HAGroups. They omit `maxDataAgeSeconds`: raising it lets a failover lose more data. */
import {
  CLUSTER_NODES,
  GUESTS,
  type Guest,
  HA_GROUPS,
  HA_RESOURCES,
  type HAGroup,
  type HAResource,
  isOnSharedStorage,
  POLICY_LABEL,
  placedVolumes,
  REPLICATION_JOBS,
} from "../../../crds/index.ts";
import { GUEST_LABEL, newObject } from "../../create/index.ts";
import { findCluster } from "../../shared/cluster-view.ts";
import { usageError } from "../../shared/failures.ts";
import { byNumber, joined, type Scene } from "../views/scene.ts";
import { edited } from "./changes.ts";
import { type Context, choice, field, type GuestForm, guestOf, heading, list, namesOf, subjectOf } from "./form.ts";
import type { Input } from "./input.ts";
import type { Field } from "./model.ts";

/** The value of the choice "New group". It cannot collide with a valid group name. */
const NEW_GROUP = "+";

export const ha: GuestForm = {
  label: "High availability",
  needs: [HA_RESOURCES],
  summary(guest, scene) {
    const spec = resourceOf(guest, scene)?.spec;
    return spec
      ? joined([spec.state, spec.groupName && `in group ${spec.groupName}`, `failback ${spec.failback}`])
      : "Not under HA";
  },
  async open(context) {
    const { client, namespace, subject: name } = context;
    const guest = await guestOf(context);
    const [resource, groups, nodes] = await Promise.all([
      client.get(HA_RESOURCES, guest.metadata),
      list(context, HA_GROUPS),
      list(context, CLUSTER_NODES),
    ]);
    const policy = resource?.metadata.labels?.[POLICY_LABEL];
    return {
      title: `High availability of ${name}`,
      intro: "HA keeps the guest in its requested state, and starts it on another host when its own is lost.",
      fields: haFields(guest, resource, namesOf(groups), namesOf(nodes)),
      async plan(input) {
        if (resource === undefined) await requireOnlineHost(context);
        const isNewGroup = input.text("group") === NEW_GROUP;
        const groupName = input.text(isNewGroup ? "groupName" : "group");
        const limits = { maxRestarts: input.count("maxRestarts"), maxRelocations: input.count("maxRelocations") };
        const spec = { groupName, failback: input.given("failback"), ...limits };
        const metadata = { name, namespace, labels: { [GUEST_LABEL]: name } };
        return {
          changes: [
            ...(isNewGroup
              ? [
                  newObject(
                    HA_GROUPS,
                    { name: input.given("groupName"), namespace },
                    { spec: groupSpec(input, namesOf(nodes)) },
                  ),
                ]
              : []),
            resource
              ? edited(HA_RESOURCES, resource, spec)
              : newObject(HA_RESOURCES, metadata, { spec: { state: input.given("state"), ...spec } }),
          ],
          notes:
            policy === undefined
              ? []
              : [`HAPolicy ${policy} has made this HAResource. The fields that you change keep your values.`],
          warnings: (await lacksCopy(context, guest))
            ? [`${name} has no copy, so it cannot fail over; set up its replication too`]
            : [],
        };
      },
    };
  },
};

export const group: GuestForm = {
  label: "HA group",
  needs: [HA_GROUPS],
  summary(guest, scene) {
    const name = resourceOf(guest, scene)?.spec.groupName;
    const spec = scene.cluster.groups.find(({ metadata }) => metadata.name === name)?.spec;
    const hosts = spec?.nodes.map((node) => `${node.name} (priority ${node.priority})`);
    return spec && `${name}: ${spec.enforcement === "Required" ? "only" : "prefers"} ${hosts?.join(", ")}`;
  },
  async open(context) {
    const [present, nodes] = await Promise.all([subjectOf(context, HA_GROUPS), list(context, CLUSTER_NODES)]);
    const hosts = [...new Set([...(present.spec.nodes ?? []).map(({ name }) => name), ...namesOf(nodes)])].sort(
      byNumber,
    );
    return {
      title: `HA group ${context.subject}`,
      intro: "Its guests run on the hosts of the highest priority that are online. A change can move all of them.",
      fields: groupFields(hosts, present),
      plan: (input) => ({ changes: [edited(HA_GROUPS, present, groupSpec(input, hosts))] }),
    };
  },
};

function resourceOf({ metadata: { name } }: Guest, { cluster }: Scene): HAResource | undefined {
  return cluster.resources.find(({ metadata }) => metadata.name === name);
}

function haFields(
  guest: Guest,
  resource: HAResource | undefined,
  groups: readonly string[],
  hosts: readonly string[],
): Field[] {
  const { groupName, failback, maxRestarts = 1, maxRelocations = 1 } = resource?.spec ?? {};
  const runs =
    guest.spec.runStrategy === "Always" || guest.status?.state === "Running" || guest.status?.state === "Starting";
  const states = [
    ["Started", "Keep it running"],
    ["Stopped", "Keep it stopped"],
  ] as const;
  const inNewGroup = { when: { group: NEW_GROUP } };
  return [
    // Ask for the requested state only when creating the HAResource. Later, the Start and Stop buttons set it.
    ...(resource
      ? []
      : [choice("state", "Requested state", states, { value: runs ? "Started" : "Stopped", wide: true })]),
    choice(
      "group",
      "Group",
      [["", "None: all hosts are equal"], ...groups, ...(groupName ? [groupName] : []), [NEW_GROUP, "New group…"]],
      { value: groupName },
    ),
    choice(
      "failback",
      "Failback",
      [
        ["Automatic", "Return to a better host"],
        ["Never", "Stay where it is"],
      ],
      { value: failback },
    ),
    field("number", "maxRestarts", "Restarts", {
      required: true,
      value: String(maxRestarts),
      hint: "On the same host, after a failed start or a crash",
    }),
    field("number", "maxRelocations", "Relocations", {
      required: true,
      value: String(maxRelocations),
      hint: "Other hosts to try after that",
    }),
    ...[heading("New group"), field("text", "groupName", "Group name", { required: true }), ...groupFields(hosts)].map(
      (each) => ({ ...each, ...inNewGroup }),
    ),
  ];
}

function groupFields(hosts: readonly string[], present?: HAGroup): Field[] {
  const priorityOf = (host: string) => present?.spec.nodes?.find(({ name }) => name === host)?.priority?.toString();
  const enforcements = [
    ["Preferred", "Use any other host"],
    ["Required", "Wait for one of them"],
  ] as const;
  return [
    choice("enforcement", "If none of its hosts is online", enforcements, {
      value: present?.spec.enforcement,
      wide: present !== undefined,
    }),
    ...hosts.map((host) =>
      field("number", `priority/${host}`, `Priority of ${host}`, {
        value: priorityOf(host),
        placeholder: "Not listed",
      }),
    ),
  ];
}

function groupSpec(input: Input, hosts: readonly string[]): object {
  const nodes = hosts
    .map((name) => ({ name, priority: input.count(`priority/${name}`) }))
    .filter(({ priority }) => priority !== undefined);
  return { nodes: nodes.length === 0 ? undefined : nodes, enforcement: input.given("enforcement") };
}

/** Refuses to enable HA while the guest's host or storage is down: HA would at once fail over to an older copy. */
async function requireOnlineHost(context: Context): Promise<void> {
  const { client, namespace, subject } = context;
  const name = (await subjectOf(context, GUESTS)).status?.nodeName;
  if (name === undefined) return;
  const { state, conditions } = (await client.get(CLUSTER_NODES, { namespace, name }))?.status ?? {};
  const isOnline = state === "Online" || state === "Maintenance";
  const storages = conditions?.find(({ type }) => type === "StoragesAvailable");
  if (!isOnline || (storages?.status === "False" && storages.reason !== "StorageTrialFailed"))
    throw usageError(
      `host ${name} ${isOnline ? "has a failed storage" : "is not online"}, so HA could start ${subject} from an older copy; wait for the host, or create the HAResource with kubectl`,
    );
}

async function lacksCopy(context: Context, guest: Guest): Promise<boolean> {
  const [cluster, jobs] = await Promise.all([
    findCluster(context.client, context.namespace),
    list(context, REPLICATION_JOBS),
  ]);
  const isLocal = placedVolumes(guest).some((volume) => !isOnSharedStorage(cluster, volume));
  return isLocal && !jobs.some(({ spec }) => spec.guestName === guest.metadata.name);
}
