import { classify, QuorateError } from "../../../../lib/errors.ts";
import type { Host } from "../../../host/index.ts";
import { PATHS } from "../../../runtime/index.ts";

const TIMEOUT_MS = 30_000;
/** An arbitrary folder that a trial unit bind-mounts, to test whether this host can confine units. */
const PROBED = PATHS.run;

/** The access that a sandboxed unit needs, beyond world-readable files. */
export interface Needs {
  /** Paths that the unit may write. All others are read-only or hidden. */
  readonly writes: readonly string[];
  /** Files that the unit reads, and that its mount namespace might otherwise hide. */
  readonly reads?: readonly string[];
  /** Gives the guest's uid access to host devices: device path -> a device node of that uid to bind-mount over it. */
  readonly nodes?: ReadonlyMap<string, string>;
  /** Whether the unit's process stays root. If false, it gets only the capabilities to switch to another user. */
  readonly root: boolean;
}

/** The systemd properties that sandbox a unit, and the reason if some are unavailable. */
export interface Confinement {
  readonly properties: readonly string[];
  readonly problem?: string;
}

/** The systemd sandbox settings that need no mount namespace, so every host supports them. */
const BASE = [
  "NoNewPrivileges=yes",
  "DevicePolicy=closed",
  "DeviceAllow=/dev/kvm rw",
  "DeviceAllow=/dev/net/tun rw",
  "DeviceAllow=/dev/vhost-net rw",
  // QEMU needs no IP sockets: the guest's traffic goes through tap devices that the agent creates.
  "RestrictAddressFamilies=AF_UNIX",
  "RestrictNamespaces=yes",
  "RestrictSUIDSGID=yes",
  "RestrictRealtime=yes",
  "LockPersonality=yes",
  "SystemCallArchitectures=native",
  "KeyringMode=private",
  "UMask=0077",
  // A virtio disk takes two file descriptors per vCPU, and QEMU before 9.0 does not raise its own RLIMIT_NOFILE.
  "LimitNOFILE=524288",
];

/** A unit that stays root keeps only this capability: its disks may belong to another user. */
const AS_ROOT = "CapabilityBoundingSet=CAP_DAC_OVERRIDE";
/** The capabilities needed to switch to another user and then drop all capabilities. */
const AS_USER = "CapabilityBoundingSet=CAP_SETUID CAP_SETGID CAP_SETPCAP";

/** Settings for a minimal mount namespace. It hides /run, with the sockets of systemd and container runtimes. */
const VIEW = [
  "ProtectSystem=strict",
  "ProtectHome=tmpfs",
  "PrivateTmp=yes",
  "TemporaryFileSystem=/run:mode=0755",
  "ProtectKernelTunables=yes",
  "ProtectKernelModules=yes",
  "ProtectKernelLogs=yes",
  "ProtectControlGroups=yes",
  "ProtectClock=yes",
  "ProtectHostname=yes",
];

/** Confines the units of guests, in case a guest breaks out of QEMU. */
export class HostConfinement {
  readonly #host: Host;
  #whole = false;
  #problem: string | undefined;
  #known = false;

  constructor(host: Host) {
    this.#host = host;
  }

  /** The result of testing the sandbox, with a `problem` if it is incomplete. Undefined before the first test. */
  get told(): { readonly problem?: string } | undefined {
    if (!this.#known) return undefined;
    if (this.#problem === undefined) return {};
    return {
      problem: `systemd of this host cannot give a machine a view of its own of the host's files, so one that breaks out of its emulator sees them all: ${this.#problem}`,
    };
  }

  /**
   * The systemd sandbox properties for a guest's unit. If systemd cannot create mount namespaces, as on some hosts that
   * are containers, the properties that need one are omitted, and `problem` is set.
   * @throws QuorateError UnfitPath
   */
  async of({ writes, reads = [], nodes = new Map(), root }: Needs): Promise<Confinement> {
    const devices = writes.filter((path) => path.startsWith("/dev/"));
    const base = [...BASE, root ? AS_ROOT : AS_USER, ...devices.map((path) => `DeviceAllow=${bound(path)} rw`)];
    const view = [
      ...writes.filter((path) => !path.startsWith("/dev/")).map((path) => `BindPaths=${bound(path)}`),
      ...reads.map((path) => `BindReadOnlyPaths=${bound(path)}`),
      ...[...nodes].map(([place, node]) => `BindPaths=${bound(node)}:${bound(place)}`),
    ];
    await this.hasView();
    if (this.#problem === undefined) return { properties: [...base, ...VIEW, ...view] };
    return { properties: base, problem: this.#problem };
  }

  /** Whether systemd on this host can give a unit its own mount namespace. Retested until it succeeds. */
  async hasView(): Promise<boolean> {
    if (!this.#whole) {
      this.#problem = await this.#failure([...BASE, AS_ROOT, ...VIEW, `BindPaths=${PROBED}`]);
      this.#whole = this.#problem === undefined;
      this.#known = true;
    }
    return this.#whole;
  }

  async #failure(properties: readonly string[]): Promise<string | undefined> {
    const settings = properties.map((property) => `--property=${property}`);
    const how = ["--quiet", "--no-ask-password", "--wait", "--collect", "--service-type=exec", ...settings];
    try {
      await this.#host.run("mkdir", ["-p", "-m", "0755", "--", PROBED], { timeoutMs: TIMEOUT_MS });
      await this.#host.run("systemd-run", [...how, "--", "true"], { timeoutMs: TIMEOUT_MS });
      return undefined;
    } catch (error) {
      return classify(error).message.slice(0, 500);
    }
  }
}

/** Validates and escapes a path for a systemd list setting. */
function bound(path: string): string {
  if (/^\/[\w./@+,=: -]*$/.test(path)) return path.replaceAll(/[: ]/g, "\\$&");
  throw new QuorateError(
    "UnfitPath",
    `${JSON.stringify(path)} cannot be handed to a guest's unit; use letters, digits and . _ - @ + , = : in the paths of storages`,
  );
}
