/** The forms for a new machine or container. They share the checks and objects of `kubectl quorate create`. */
import { GUEST_TEMPLATES, GUESTS, type GuestTemplate, overriddenFields } from "../../../crds/index.ts";
import {
  type CreateContext,
  check,
  failoverLoss,
  INTERVAL_SECONDS,
  objectsOf,
  passwordOf,
  type Request,
  readCreateContext,
  sshKeysOf,
  trunkOf,
  userDataOf,
} from "../../create/index.ts";
import { usageError } from "../../shared/failures.ts";
import { type Context, choice, type Form, field, heading, list, namesOf, type Plan } from "./form.ts";
import { bridgeField, extraDisksField, storageField, TRUNK } from "./hardware.ts";
import { imagesFor } from "./images.ts";
import type { Input } from "./input.ts";
import type { Field } from "./model.ts";
import { replicationFields, requireJobSchedule } from "./timing.ts";

const NAME = field("text", "name", "Name", { required: true, hint: "Lower-case letters, digits and hyphens" });
const ADD_IMAGE = "add one under Images first";

export const machine: Form = {
  label: "New machine",
  needs: [GUESTS],
  async open(context) {
    const createContext = await readCreateContext(context.client, context.namespace);
    const [disks, isos] = [imagesFor("Disk", createContext.images), imagesFor("ISO", createContext.images)];
    const sources = [
      ...(disks.length > 0 ? [["image", "A cloud or disk image"] as const] : []),
      ...(isos.length > 0 ? [["iso", "An installer ISO"] as const] : []),
    ];
    if (sources.length === 0) throw usageError(`the cluster has no disk image or ISO; ${ADD_IMAGE}`);
    const [fromImage, fromIso] = [{ when: { source: "image" } }, { when: { source: "iso" } }];
    const fields = [
      NAME,
      hostField(createContext),
      choice("source", "Install from", sources),
      choice("image", "Image", disks, fromImage),
      choice("iso", "ISO", isos, fromIso),
      choice("drivers", "Second CD", [["", "None"], ...isos], { ...fromIso, hint: "Such as the virtio drivers" }),
      ...sizeFields(createContext),
      choice("firmware", "Firmware", ["BIOS", "UEFI", ["SecureBoot", "UEFI with Secure Boot"]]),
      choice("system", "Operating system", ["Linux", "Windows"], {
        hint: "Windows gets devices for which it has drivers",
      }),
      field("toggle", "tpm", "TPM 2.0"),
      field("toggle", "agent", "Use the QEMU guest agent", { value: "on" }),
      heading("Further disks"),
      extraDisksField(createContext),
      ...networkFields(createContext, fromImage.when),
      { ...TRUNK, when: { bridge: true as const }, hint: "For a firewall, such as 10,20-29" },
      heading("Login", fromImage),
      field("text", "user", "User", { ...fromImage, placeholder: "The image's default user" }),
      field("password", "password", "Password", {
        ...fromImage,
        flag: "password-stdin",
        hint: "For the console; stored in a Secret",
      }),
      { ...SSH_KEYS, ...fromImage },
      field("lines", "userData", "User data", {
        ...fromImage,
        flag: "user-data",
        placeholder: "#cloud-config",
        hint: "For cloud-init; stored in a Secret",
      }),
      ...protectionFields(createContext),
    ];
    const plan = (input: Input) =>
      planOf(context, input, {
        uefi: input.given("firmware") !== "BIOS",
        secureBoot: input.given("firmware") === "SecureBoot",
        tpm: input.isOn("tpm"),
        windows: input.text("system") === "Windows",
        guestAgent: input.isOn("agent"),
        ...(input.text("iso") && { iso: ["iso", "drivers"].flatMap((name) => input.text(name) ?? []) }),
        ...(input.text("trunk") && { trunk: trunkOf(input.given("trunk")) }),
        extraDisk: input
          .rows("rows")
          .map((row) => ({ name: row.given("name"), storageName: row.given("storageName"), size: row.given("size") })),
      });
    return {
      title: "New machine",
      intro: "A virtual machine. Its settings can add disks and cards while it runs.",
      fields,
      plan,
    };
  },
};

export const container: Form = {
  label: "New container",
  needs: [GUESTS],
  async open(context) {
    const createContext = await readCreateContext(context.client, context.namespace);
    const images = imagesFor("Container", createContext.images);
    if (images.length === 0) throw usageError(`the cluster has no tar image of a root file system; ${ADD_IMAGE}`);
    const fields = [
      NAME,
      hostField(createContext),
      choice("image", "Image", images),
      ...sizeFields(createContext),
      field("toggle", "nesting", "Nesting", { hint: "Docker and many systemd units need it" }),
      field("toggle", "keyctl", "System call keyctl", { hint: "Docker needs it" }),
      ...networkFields(createContext, {}),
      heading("Login"),
      SSH_KEYS,
      ...protectionFields(createContext),
    ];
    const plan = (input: Input) =>
      planOf(context, input, {
        isContainer: true,
        ...(input.isOn("nesting") && { nesting: true }),
        ...(input.isOn("keyctl") && { keyctl: true }),
      });
    return { title: "New container", intro: "An unprivileged system container.", fields, plan };
  },
};

export const fromTemplate: Form = {
  label: "From template",
  needs: [GUESTS],
  async open(context) {
    const createContext = await readCreateContext(context.client, context.namespace);
    const templates = await list(context, GUEST_TEMPLATES);
    const asTemplate = { placeholder: "As the template" };
    const fields = [
      NAME,
      hostField(createContext),
      choice("template", "Template", namesOf(templates), { required: true }),
      field("text", "address", "Static address", {
        placeholder: "DHCP",
        flag: "address",
        hint: "Of the first card, such as 192.0.2.10/24",
      }),
      field("number", "cpu", "CPUs", asTemplate),
      field("text", "memory", "Memory", { ...asTemplate, hint: "Such as 512Mi or 4Gi" }),
      ...protectionFields(createContext),
    ];
    const plan = (input: Input) => {
      const template = templates.find(({ metadata }) => metadata.name === input.given("template")) as GuestTemplate;
      const storage = template.spec.volumes?.[0]?.storageName ?? createContext.cluster.spec.storages?.[0]?.name;
      return planOf(context, input, {
        template,
        isContainer: template.spec.container !== undefined,
        ...(storage && { storage }),
      });
    };
    return {
      title: "New guest from a template",
      intro: "The guest gets all other settings from the template.",
      fields,
      plan,
    };
  },
};

const SSH_KEYS = field("lines", "sshKeys", "SSH keys", {
  flag: "ssh-key",
  placeholder: "ssh-ed25519 AAAA…",
  hint: "Public keys, one on each line",
});

function hostField({ nodes }: CreateContext): Field {
  return choice("node", "Host", [["", "The least loaded one"], ...namesOf(nodes)], { flag: "node" });
}

function sizeFields(createContext: CreateContext): Field[] {
  return [
    heading("Hardware"),
    field("number", "cpu", "CPUs", { required: true, value: "1" }),
    field("text", "memory", "Memory", { required: true, value: "1Gi" }),
    field("text", "disk", "Disk size", { required: true, value: "10Gi", flag: "disk" }),
    { ...storageField(createContext), name: "storage", flag: "storage" },
  ];
}

/** A new guest's network fields. "Static address" shows only while other fields have the values in `configurable`. */
function networkFields(createContext: CreateContext, configurable: Readonly<Record<string, string>>): Field[] {
  return [
    heading("Network"),
    bridgeField(createContext, [], "No network"),
    field("number", "vlan", "VLAN", { when: { bridge: true }, placeholder: "Untagged" }),
    field("text", "address", "Static address", {
      when: { ...configurable, bridge: true },
      placeholder: "DHCP",
      hint: "Such as 192.0.2.10/24",
    }),
    field("text", "gateway", "Gateway", { when: { address: true } }),
    field("text", "nameservers", "DNS servers", { when: { address: true }, hint: "Separated by spaces" }),
  ];
}

function protectionFields({ nodes }: CreateContext): Field[] {
  const counts = nodes.slice(1, 9).map((_, index) => String(index + 1));
  return [
    heading("Availability"),
    choice("start", "After creation", [
      ["run", "Start it"],
      ["ha", "Start it under HA"],
      ["", "Leave it stopped"],
    ]),
    choice("copies", "Copies", [["", "None"], ...counts], {
      flag: "copies",
      hint: "On other hosts, to which it can fail over",
    }),
    ...replicationFields({ intervalSeconds: INTERVAL_SECONDS }, { when: { copies: true } }),
  ];
}

async function planOf({ client, namespace }: Context, input: Input, own: Partial<Request>): Promise<Plan> {
  const parsed = <T>(name: string, flag: string, parse: (text: string, flag: string) => T) =>
    input.text(name) === undefined ? undefined : parse(input.given(name), flag);
  const texts = ["image", "memory", "disk", "storage", "node", "bridge", "address", "gateway", "user", "schedule"];
  const given = {
    ...Object.fromEntries(texts.map((name) => [name, input.text(name)])),
    namespace,
    name: input.given("name"),
    cpu: input.count("cpu"),
    interval: input.count("interval"),
    vlan: input.count("vlan"),
    nameserver: input.text("nameservers")?.split(/[\s,]+/),
    sshKeys: parsed("sshKeys", "--ssh-key", sshKeysOf) ?? [],
    password: parsed("password", "--password-stdin", passwordOf),
    userData: parsed("userData", "--user-data", userDataOf),
    guestAgent: true,
    ha: input.text("start") === "ha",
    alwaysRuns: input.text("start") === "run",
    copies: input.count("copies") ?? 0,
  };
  const request = { ...given, ...own } as Request;
  const { name, schedule, iso } = request;
  if (!/^[a-z0-9]([a-z0-9-]{0,38}[a-z0-9])?$/.test(name))
    throw usageError('"Name" takes at most 40 lower-case letters, digits and inner hyphens');
  if (schedule !== undefined) requireJobSchedule(schedule, "UTC");
  const { storageName, starts, warnings } = check(request, await readCreateContext(client, namespace));
  const isStartedAnyway = starts && input.text("start") === undefined;
  return {
    changes: objectsOf(request, storageName),
    notes: request.copies > 0 ? [failoverLoss(name, request)] : [],
    warnings: [
      ...warnings,
      ...overriddenFields(request.userData ?? "", request),
      ...(isStartedAnyway ? [`an HAPolicy selects ${name}, so HA may start it`] : []),
    ],
    path: `guests/${name}${iso !== undefined && (starts || request.alwaysRuns) ? "/screen" : ""}`,
  };
}
