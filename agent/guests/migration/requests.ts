/** Validates the requests that a migration's source sends to its target. */
import { count, list, number, optional, record, text, textThat } from "../../runtime/index.ts";
import type { MigrationRequest } from "./types.ts";

const OPS: readonly string[] = ["check", "prepare", "complete", "handOver", "abort"] satisfies MigrationRequest["op"][];

const head = record({
  op: textThat((op) => OPS.includes(op)),
  move: record({
    // Restrict the guest's name, because the migration's target uses it in file paths.
    guest: textThat((name) => /^[a-z0-9-]{1,63}$/.test(name)),
    uid: text,
    source: text,
    target: text,
    run: count,
  }),
});
const complete = record({ seconds: optional(count) });
const check = record({
  needs: record({
    machineType: text,
    qemuVersion: text,
    accelerator: text,
    cpuFeatures: list(text),
    cpuVendor: optional(text),
    bridges: list(text),
    memoryBytes: number,
    volumes: list(record({ name: text, storageName: text, bytes: number })),
  }),
});

/** Validates a migration source's request, except `setup`, which `Mechanics.receive` checks. @throws ProtocolError */
export function parseMigrationRequest(message: unknown): MigrationRequest {
  const { op, move } = head(message, "request");
  if (op === "check") return { op, move, ...check(message, "request") };
  if (op === "prepare") return { op, move, setup: (message as { setup?: unknown }).setup };
  if (op === "complete") return { op, move, ...complete(message, "request") };
  return { op, move } as MigrationRequest;
}
