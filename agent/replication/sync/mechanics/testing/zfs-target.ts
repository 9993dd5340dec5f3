/**
 * Runs on a host with ZFS, as the target of a guest outside. It answers each line of JSON with one. Runs come from a
 * second dataset, which is given the content of the guest's disk.
 */
import { readFile, writeFile } from "node:fs/promises";
import { createInterface } from "node:readline";
import { gunzipSync, gzipSync } from "node:zlib";
import { testMachine } from "../../../../guests/drivers/testing/machines.ts";
import { localHost, writeDifferences } from "../../../../host/index.ts";
import { openStorage } from "../../../../storage/drivers/testing/open-storage.ts";
import type { Session } from "../index.ts";
import { run, type SyncNode, syncNode } from "./index.ts";

const host = localHost();
const volumeFormat = process.argv[2] as "Block" | "File";
const ref = { storage: "tank", vmid: 100, volume: "data", guest: "u", sizeBytes: 2 ** 23 };
const guest = { ...testMachine({ volumes: [ref] }), uid: ref.guest };
const nodeOf = (name: string) => {
  const pool = openStorage(host, { name: "tank", type: "ZFS", dataset: `tank/${volumeFormat}/${name}`, volumeFormat });
  return syncNode(name, host, pool, () => guest);
};
const [n1, n2] = [await nodeOf("n1"), await nodeOf("n2")];
const diskOn = async ({ pool }: SyncNode) => (await pool.activate(ref, ref.guest)).path;
const contentOn = async (node: SyncNode) => gzipSync(await readFile(host.path(await diskOn(node)))).toString("base64");
const demote = async ({ pool }: SyncNode) =>
  pool.incoming?.leave(ref, (await pool.inspect([ref]))[0]?.versions.at(-1)?.id ?? "");

const REQUESTS = {
  create: () => n1.drivers.provision(guest, new Set([ref.volume])),
  async replicate(content: string) {
    await writeFile(host.path("/run/content"), gunzipSync(Buffer.from(content, "base64")));
    await writeDifferences(host, "/run/content", await diskOn(n1), new AbortController().signal);
    return run(n1, n2);
  },
  prepare: (session: Session) => n2.target.prepare(session, { disks: [ref], others: [], address: "127.0.0.1" }),
  async applyClones(session: Session) {
    await n2.target.applyClones(session, () => ({ run: 1, sequence: 1, dataTime: "2026-01-01T00:00:00Z" }));
    await n2.target.discard(session);
    return contentOn(n2);
  },
  demote: () => demote(n2),
  async sendBack() {
    await demote(n1);
    return { kinds: await run(n2, n1), content: await contentOn(n1) };
  },
};

for await (const line of createInterface(process.stdin)) {
  const [name, argument] = JSON.parse(line) as [keyof typeof REQUESTS, never];
  process.stdout.write(`${JSON.stringify((await REQUESTS[name](argument)) ?? null)}\n`);
}
process.exit();
