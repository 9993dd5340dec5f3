/** Builds the Kubernetes objects for a new guest: the Guest, and those for its HA, replication and cloud-init. Pure. */
import { GUESTS, type GuestTemplate, HA_RESOURCES, REPLICATION_POLICIES, toYaml } from "../../crds/index.ts";
import { type KubeObject, type ResourceType, SECRETS } from "../../lib/kube/index.ts";
import { stopTimeoutFor } from "../shared/stop-timeout.ts";
import { intervalOf, type Timing } from "./timing.ts";

/** The label with the guest's name on all objects created for it. Its ReplicationPolicy selects by this label. */
export const GUEST_LABEL = "quorate.dev/guest";

export function cloudInitSecretName(guest: string): string {
  return `${guest}-cloud-init`;
}

/** The user's options for a new guest, with file arguments replaced by their contents. */
export interface Request extends Timing {
  readonly namespace: string;
  readonly name: string;
  readonly image?: string;
  readonly imageFile?: string;
  /** A GuestImage for each CD drive. Without `image`, the disk starts empty, and the first is the installer. */
  readonly iso?: readonly string[];
  /** A template to use instead of `image`. Only `cpu`, `memory` and `address` override its hardware. */
  readonly template?: GuestTemplate;
  readonly cpu?: number;
  readonly memory?: string;
  readonly disk?: string;
  readonly extraDisk?: readonly ExtraDisk[];
  readonly storage?: string;
  readonly node?: string;
  readonly bridge?: string;
  readonly vlan?: number;
  readonly trunk?: readonly string[];
  readonly address?: string;
  readonly gateway?: string;
  readonly nameserver?: readonly string[];
  readonly user?: string;
  readonly sshKeys: readonly string[];
  readonly password?: string;
  readonly userData?: string;
  readonly uefi?: boolean;
  readonly secureBoot?: boolean;
  readonly tpm?: boolean;
  /** Use emulated devices for which Windows has built-in drivers. */
  readonly windows?: boolean;
  /** The guest can report its IP address, through the QEMU guest agent. Always true for a container. */
  readonly guestAgent: boolean;
  readonly isContainer?: boolean;
  readonly nesting?: boolean;
  readonly keyctl?: boolean;
  readonly ha?: boolean;
  /** Keep the guest running without HA, by `runStrategy: Always`. */
  readonly alwaysRuns?: boolean;
  readonly copies: number;
}

export interface ExtraDisk {
  readonly name: string;
  readonly size: string;
  /** Default: the storage of the first disk. */
  readonly storageName?: string;
}

/** Whether the machine gets its system from an installer, so that it has no cloud-init. */
export function needsInstalling({ iso, image, imageFile }: Pick<Request, "iso" | "image" | "imageFile">): boolean {
  return iso !== undefined && (image ?? imageFile) === undefined;
}

/** Splits a list of VLANs such as `10,20-29`. The API server validates its items. */
export function trunkOf(text: string): string[] {
  return text.match(/[^\s,]+/g) ?? [];
}

export interface NewObject {
  readonly type: ResourceType;
  readonly object: KubeObject;
}

export function newObject(type: ResourceType, metadata: KubeObject["metadata"], content: object): NewObject {
  // The JSON round trip drops undefined fields.
  const text = JSON.stringify({ apiVersion: type.apiVersion, kind: type.kind, metadata, ...content });
  return { type, object: JSON.parse(text) as KubeObject };
}

export function manifestsOf(objects: readonly object[]): string {
  return objects.map((object) => toYaml(object)).join("---\n");
}

/**
 * The objects of a new guest, in creation order. The Guest is last: until it exists, nothing happens on a host, so the
 * others can be rolled back.
 */
export function objectsOf(request: Request, storageName: string): NewObject[] {
  const { namespace, name, password, userData, copies, schedule } = request;
  const labels = { [GUEST_LABEL]: name };
  const make = (type: ResourceType, content: object, named = name) =>
    newObject(type, { name: named, namespace, labels }, content);
  const secretName = cloudInitSecretName(name);
  const mode = request.synchronous && { mode: "Synchronous" };
  const policy = {
    guestSelector: { matchLabels: labels },
    targets: { count: copies },
    schedule,
    intervalSeconds: intervalOf(request),
    ...mode,
  };
  const hasSecret = password !== undefined || userData !== undefined;
  return [
    ...(hasSecret ? [make(SECRETS, { stringData: { password, "user-data": userData } }, secretName)] : []),
    ...(copies > 0 ? [make(REPLICATION_POLICIES, { spec: policy })] : []),
    ...(request.ha ? [make(HA_RESOURCES, {})] : []),
    make(GUESTS, {
      spec: {
        initialNodeName: request.node,
        runStrategy: request.alwaysRuns ? "Always" : undefined,
        stopTimeoutSeconds: stopTimeoutFor(
          request.template ? request.template.spec.machine : machineOf(request, secretName),
        ),
        ...(request.template ? templateOf(request, request.template) : hardwareOf(request, storageName, secretName)),
      },
    }),
  ];
}

function hardwareOf(request: Request, storageName: string, secretName: string): object {
  return {
    resources: { cpu: request.cpu, memory: request.memory },
    ...(request.isContainer ? { container: containerOf(request) } : { machine: machineOf(request, secretName) }),
    volumes: [{ name: "root", size: request.disk }, ...(request.extraDisk ?? [])].map(({ name, ...disk }) => ({
      name,
      storageName,
      ...disk,
      bus: request.windows ? "SATA" : undefined,
    })),
  };
}

function templateOf({ cpu, memory, address }: Request, { metadata, spec }: GuestTemplate): object {
  const kind = spec.container === undefined ? "machine" : "container";
  const field = kind === "container" && address?.includes(":") ? "ipv6Address" : "address";
  const overrides = {
    ...((cpu ?? memory) !== undefined && { resources: { cpu, memory } }),
    ...(address !== undefined && {
      [kind]: { networks: [{ name: spec[kind]?.networks?.[0]?.name, [field]: address }] },
    }),
  };
  return { template: { name: metadata.name, overrides: Object.keys(overrides).length === 0 ? undefined : overrides } };
}

function containerOf(request: Request): object {
  const { bridge, vlan, address, gateway, sshKeys, nesting, keyctl } = request;
  const addresses = address?.includes(":")
    ? { ipv6Address: address, ipv6Gateway: gateway, dhcp: false }
    : { address, gateway };
  return {
    image: request.image ?? request.imageFile,
    nesting,
    keyctl,
    nameservers: request.nameserver,
    sshKeys: sshKeys.length === 0 ? undefined : sshKeys,
    networks: bridge === undefined ? undefined : [{ name: "eth0", bridge, vlan, ...addresses }],
  };
}

function machineOf(request: Request, secretName: string): object {
  const { bridge, vlan, trunk, address, gateway, sshKeys, iso, windows } = request;
  const model = windows ? "E1000e" : undefined;
  const enabledIf = (isOn: boolean | undefined) => (isOn ? "Enabled" : undefined);
  const machine = {
    image: request.image ?? request.imageFile,
    operatingSystem: windows ? "Windows" : undefined,
    firmware: request.uefi || request.secureBoot ? "UEFI" : undefined,
    secureBoot: enabledIf(request.secureBoot),
    tpm: enabledIf(request.tpm),
    agent: enabledIf(request.guestAgent),
    hotPlug: "Enabled",
    networks: bridge === undefined ? undefined : [{ name: "lan", bridge, vlan, trunk, model, address, gateway }],
    cdDrives: iso?.map((image, index) => ({
      name: index === 0 && needsInstalling(request) ? "installer" : `cd${index}`,
      image,
    })),
  };
  if (needsInstalling(request)) return machine;
  return {
    ...machine,
    cloudInit: {
      user: request.user,
      sshKeys: sshKeys.length === 0 ? undefined : sshKeys,
      nameservers: request.nameserver,
      password: request.password === undefined ? undefined : { secretName, key: "password" },
      userData: request.userData === undefined ? undefined : { secretName, key: "user-data" },
    },
  };
}
