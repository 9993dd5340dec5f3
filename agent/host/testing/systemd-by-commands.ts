import type { Host, Systemd } from "../index.ts";

/** The `Systemd` of a test host that has only commands: stubbed ones, or those of a machine behind SSH. */
export function systemdByCommands(host: Pick<Host, "run">): Systemd {
  const systemctl = async (args: string[], options = {}) =>
    (await host.run("systemctl", args, { timeoutMs: 30_000, ...options })).stdout;
  return {
    show: async (units, properties) =>
      blocksOf(await systemctl(["--no-ask-password", "show", `--property=${properties}`, ...units])),
    watch: async (units, properties, counters = []) => {
      const wanted = `--property=${[...properties, ...counters, "Names"]}`;
      const blocks = blocksOf(await systemctl(["show", "--timestamp=unix", wanted, "--", ...units]));
      // As on D-Bus, each unit gets its own answer, also if it was asked for by an alias.
      const namesOf = (block: Map<string, string>) => `${block.get("Id")} ${block.get("Names")}`.split(" ");
      return units.map((unit) => blocks.find((block) => namesOf(block).includes(unit)) ?? new Map());
    },
    start: async (unit, timeoutMs) => {
      await systemctl(["--no-ask-password", "start", "--", unit], { timeoutMs });
      return "done";
    },
    list: async (pattern) => {
      const table = await systemctl(["list-units", "--all", "--plain", "--full", "--no-legend", "--", pattern]);
      return [...table.matchAll(/^ *(\S+) +\S+ +(\S+)/gm)].map(([, name = "", active = ""]) => ({ name, active }));
    },
    state: async () => (await systemctl(["is-system-running"], { exitCodes: [0, 1, 2, 3, 4] })).trim(),
  };
}

/** Splits the output of `systemctl show` for several units. */
function blocksOf(stdout: string): Map<string, string>[] {
  return stdout
    .trim()
    .split(/\n\s*\n/)
    .map((block) => new Map([...block.matchAll(/^(\w+)=(.*)$/gm)].map(([, name = "", value = ""]) => [name, value])));
}
