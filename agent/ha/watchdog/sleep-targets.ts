import type { Host } from "../../host/index.ts";
import { PATHS } from "../../runtime/index.ts";

const TARGETS = [
  "sleep.target",
  "suspend.target",
  "hibernate.target",
  "hybrid-sleep.target",
  "suspend-then-hibernate.target",
];
/** Systemd's runtime unit directory, which a reboot clears. */
const FOLDER = "/run/systemd/system";
/** A file that lists the systemd sleep targets masked by the agent, so that it never unmasks an administrator's. */
const MARKS = PATHS.sleepMasks;
const NOTHING = "/dev/null";

/** Masks systemd's sleep targets until `allowSleep` or a reboot. Sleep that bypasses systemd remains possible. */
export async function forbidSleep(host: Host): Promise<void> {
  await host.folders.make(FOLDER, 0o755);
  const masked = new Set(await marked(host));
  for (const target of TARGETS) {
    const path = `${FOLDER}/${target}`;
    if ((await host.folders.linkTarget(path)) === NOTHING) continue;
    masked.add(target);
    // Record the systemd sleep target on disk before masking it, so that it gets unmasked even after an agent crash.
    await host.writeFileAtomic(MARKS, [...masked].join("\n"), { mode: 0o600 });
    if (!(await host.folders.addLink(path, NOTHING))) masked.delete(target);
  }
}

/** Unmasks the systemd sleep targets that `forbidSleep` masked. An administrator's masks remain. */
export async function allowSleep(host: Host): Promise<void> {
  for (const target of await marked(host)) {
    const path = `${FOLDER}/${target}`;
    if ((await host.folders.linkTarget(path)) === NOTHING) await host.folders.remove(path);
  }
  await host.removeFile(MARKS);
}

async function marked(host: Host): Promise<string[]> {
  const names = (await host.readFile(MARKS))?.toString().split("\n") ?? [];
  return names.filter((name) => TARGETS.includes(name));
}
