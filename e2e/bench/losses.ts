/** Host faults and the downtime table, shared by the Quorate and Pacemaker benchmarks. */

import { QuorateError } from "../../lib/errors.ts";
import type { LabHost } from "../lab/index.ts";
import { quantile } from "./statistics.ts";
import { number, printTable } from "./table.ts";

export interface Loss {
  readonly what: string;
  readonly begin: (host: LabHost) => Promise<void>;
  /** Undoes the fault, if restoring network and power is not enough. */
  readonly end?: (host: LabHost) => Promise<void>;
}

export const LOSSES = {
  cut: { what: "all cables cut", begin: (host) => host.cut() },
  power: { what: "power lost", begin: (host) => host.powerOff() },
  frozen: { what: "host frozen", begin: (host) => host.freeze(), end: (host) => host.thaw() },
  network: { what: "cluster's network cut", begin: (host) => host.cut({ traffic: "corosync" }) },
  corosync: {
    what: "corosync dead",
    begin: async (host) => {
      await host.run("systemctl", ["mask", "--runtime", "corosync.service"]);
      await host.kill("corosync");
    },
    end: async (host) => {
      await host.run("systemctl", ["unmask", "--runtime", "corosync.service"]);
      await host.run("systemctl", ["start", "corosync.service"]);
    },
  },
} satisfies Readonly<Record<string, Loss>>;

/** @throws QuorateError `user` InvalidOption when a name is no key of `LOSSES` */
export function lossesNamed(names: readonly string[]): Loss[] {
  const known = new Map<string, Loss>(Object.entries(LOSSES));
  return names.map((name) => {
    const loss = known.get(name);
    if (loss !== undefined) return loss;
    throw new QuorateError("InvalidOption", `--losses ${name}: give some of ${[...known.keys()].join(", ")}`);
  });
}

/** The result of one fault. Times are seconds since the fault, or Infinity after a timeout. */
export interface Recovery {
  /** Until the guest's start on another host was ordered. */
  readonly ordered: number;
  /** The time until the guest ran on another host. */
  readonly runs: number;
  /** Whether the lost host was reset, or had no power. */
  readonly wasReset: boolean;
}

export interface Losing {
  readonly losses: readonly Loss[];
  /** Repetitions per fault. */
  readonly runs: number;
  readonly progress: (line: string) => void;
}

/**
 * @param lose loses the host of the guest once, and brings it back.
 * @returns a row for each loss, for `printRecoveries`
 */
export async function loseHosts(losing: Losing, lose: (loss: Loss) => Promise<Recovery>): Promise<string[][]> {
  const rows: string[][] = [];
  for (const loss of losing.losses) {
    const recoveries: Recovery[] = [];
    for (let run = 1; run <= losing.runs; run += 1) {
      const recovery = await lose(loss);
      recoveries.push(recovery);
      const { ordered, runs } = recovery;
      losing.progress(`${loss.what}, run ${run}: ordered ${number(ordered)} s, runs ${number(runs)} s`);
    }
    rows.push(rowOf(loss, recoveries));
  }
  return rows;
}

export function printRecoveries(title: string, rows: readonly (readonly string[])[]): void {
  printTable(title, ["fault", "reset", "ordered p50", "worst", "runs p50", "worst"], rows);
}

function rowOf({ what }: Loss, recoveries: readonly Recovery[]): string[] {
  const { length } = recoveries;
  const resets = recoveries.filter((each) => each.wasReset).length;
  const away = recoveries.filter((each) => !Number.isFinite(each.runs)).length;
  return [
    away === 0 ? what : `${what} (${away} of ${length} not recovered)`,
    resets === 0 ? "no" : resets === length ? "yes" : `${resets} of ${length}`,
    ...(["ordered", "runs"] as const).flatMap((key) => {
      const times = recoveries.map((each) => each[key]);
      return [number(quantile(times, 0.5)), number(Math.max(...times))];
    }),
  ];
}
