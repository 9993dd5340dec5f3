import type { Host } from "../../host/index.ts";

export type HostShutdownKind = "reboot" | "power-off";

const TIMEOUT_MS = 10_000;

/** The systemd targets that count as a host shutdown. Rescue mode is one, because it leaves guests no network. */
const TARGETS: Readonly<Record<string, HostShutdownKind>> = {
  "reboot.target": "reboot",
  "kexec.target": "reboot",
  "soft-reboot.target": "reboot",
  "poweroff.target": "power-off",
  "halt.target": "power-off",
  "exit.target": "power-off",
  "rescue.target": "power-off",
  "emergency.target": "power-off",
};

/** Finds the kind of shutdown in the output of `systemctl list-jobs`. Undefined if none is in progress. */
export function kindOfJobs(jobs: string): HostShutdownKind | undefined {
  const wanted = jobs.split("\n").flatMap((line) => {
    const [, unit = "", type] = line.trim().split(/\s+/);
    return type === "start" ? (TARGETS[unit] ?? []) : [];
  });
  return wanted.includes("reboot") ? "reboot" : wanted[0];
}

/**
 * Whether the host is rebooting or powering off. If in doubt, assumes power-off, so that no guest waits for a reboot.
 * @throws QuorateError if systemd does not respond
 */
export async function shutdownKind(host: Host): Promise<HostShutdownKind | undefined> {
  const { stdout } = await host.run("systemctl", ["list-jobs", "--no-legend", "--plain", "--full"], {
    timeoutMs: TIMEOUT_MS,
  });
  return kindOfJobs(stdout) ?? ((await isStopping(host)) ? "power-off" : undefined);
}

export async function isStopping(host: Host): Promise<boolean> {
  return (await host.systemd.state()) === "stopping";
}

/** Whether the host is fully up: not booting, not shutting down, and not in rescue mode. */
export async function isUp(host: Host): Promise<boolean> {
  return ["running", "degraded"].includes(await host.systemd.state());
}

/**
 * Whether logind is delaying a requested shutdown for inhibitors. A kubelet with graceful shutdown ends its pods in
 * this phase, before systemd stops anything. False if logind is absent or does not respond.
 */
export async function isPreparingForShutdown(host: Host): Promise<boolean> {
  const property = ["org.freedesktop.login1", "/org/freedesktop/login1", "org.freedesktop.login1.Manager"];
  const { stdout } = await host
    .run("busctl", ["--timeout=2", "get-property", ...property, "PreparingForShutdown"], { timeoutMs: 3_000 })
    .catch(() => ({ stdout: "" }));
  return stdout.trim() === "b true";
}
