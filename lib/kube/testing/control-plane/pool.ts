/**
 * Reuses control planes across test files, because starting one with all CRDs takes longer than most files. A file has
 * exclusive use of its control plane, which contains only the objects that `prepare` created.
 */
import { existsSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { identifyProcess, type ProcessIdentity, processLives } from "../../../../e2e/tools/index.ts";
import { until } from "../until.ts";
import { type ControlPlane, LocalControlPlane } from "./control-plane.ts";
import { type ControlPlaneRecord, listRecords, removeControlPlane } from "./record.ts";
import { startControlPlane, startLocalControlPlane } from "./start.ts";
import { deleteKeys, storedKeys } from "./store.ts";

/** What etcd held after `prepare`. */
interface Baseline {
  readonly revision: number;
  readonly keys: readonly string[];
}

/** The etcd keys that the API server writes by itself. */
const ITS_OWN =
  /^\/registry\/((master|peerserver)leases\/|leases\/kube-system\/apiserver-|(flowschemas|prioritylevelconfigurations)\/)/;
/** The etcd keys of objects that stay in effect for a while after their deletion. */
const LINGERING = /^\/registry\/(apiextensions\.k8s\.io\/|\w*(admissionpolic|webhookconfiguration))/;
const NAMESPACES = "/registry/namespaces/";

let started = 0;

/** The children of this process share a pool, until the returned function ends it. */
export function openPool(): () => Promise<void> {
  process.env.QUORATE_POOL = JSON.stringify(identifyProcess(process.pid));
  return async () => {
    for (const { name } of listRecords()) if (name.startsWith(`pool-${process.pid}-`)) await removeControlPlane(name);
  };
}

/**
 * Borrows a control plane in the state after `prepare`. It returns to the pool only when this process exits, so that no
 * late write reaches the next file. Without a pool, a new one is started. The caller stops it in either case.
 * @param purpose a lowercase name that identifies `prepare`
 */
export async function borrowControlPlane(
  purpose: string,
  prepare: (controlPlane: ControlPlane) => Promise<void>,
): Promise<ControlPlane> {
  if (!process.env.QUORATE_POOL || process.env.QUORATE_USE_EXISTING === "1") {
    const own = await startControlPlane();
    await prepare(own);
    return own;
  }
  const owner = JSON.parse(process.env.QUORATE_POOL) as ProcessIdentity;
  const prefix = `pool-${owner.pid}-${purpose}-`;
  const lent = (controlPlane: ControlPlane) => Object.assign(controlPlane, { stop: async () => undefined });
  for (const record of listRecords()) {
    if (!record.name.startsWith(prefix) || !existsSync(baselineFile(record)) || !claim(record.folder)) continue;
    const obstacle = await reset(record);
    if (obstacle === undefined) return lent(new LocalControlPlane(record));
    console.error(`an API server leaves the pool: ${obstacle}`);
    await removeControlPlane(record.name);
  }
  const controlPlane = await startLocalControlPlane({ name: `${prefix}${process.pid}-${started++}`, owner });
  claim(controlPlane.folder);
  await prepare(controlPlane);
  const { revision, keys } = await storedKeys(controlPlane.etcdUrl);
  const baseline: Baseline = { revision, keys: keys.map(({ key }) => key) };
  writeFileSync(baselineFile(controlPlane), JSON.stringify(baseline));
  return lent(controlPlane);
}

function baselineFile({ folder }: { readonly folder: string }): string {
  return join(folder, "baseline.json");
}

/** Claims a control plane whose last user has exited. Claims are numbered files, so only one process can win. */
function claim(folder: string): boolean {
  try {
    const count = readdirSync(folder).filter((name) => name.startsWith("loan-")).length;
    if (count > 0 && processLives(JSON.parse(readFileSync(join(folder, `loan-${count}`), "utf8")))) return false;
    writeFileSync(join(folder, `loan-${count + 1}`), JSON.stringify(identifyProcess(process.pid)), { flag: "wx" });
    return true;
  } catch {
    // Another process is claiming or removing this control plane.
    return false;
  }
}

/** Deletes the objects that the last test file added. @returns why the control plane cannot be reused, if so */
async function reset(record: ControlPlaneRecord): Promise<string | undefined> {
  if (!Object.values(record.servers).every(processLives)) return "it was stopped";
  const controlPlane = new LocalControlPlane(record);
  controlPlane.resumeApiServer();
  await controlPlane.ready();
  const baseline = JSON.parse(readFileSync(baselineFile(record), "utf8")) as Baseline;
  const { keys } = await storedKeys(controlPlane.etcdUrl);
  const untouched = new Set(keys.filter(({ revision }) => revision <= baseline.revision).map(({ key }) => key));
  const added = keys.map(({ key }) => key).filter((key) => !untouched.has(key) && !ITS_OWN.test(key));
  const lasting =
    baseline.keys.find((key) => !untouched.has(key) && !ITS_OWN.test(key)) ?? added.find((key) => LINGERING.test(key));
  if (lasting !== undefined) return `${lasting} was changed`;
  await deleteKeys(controlPlane.etcdUrl, added);
  const last = added.findLast((key) => key.startsWith(NAMESPACES));
  if (last !== undefined) await untilForgotten(controlPlane, last.slice(NAMESPACES.length));
  return undefined;
}

/** Waits until admission's cache drops a namespace. A stale terminating one would block a new one of that name. */
async function untilForgotten(controlPlane: ControlPlane, namespace: string): Promise<void> {
  await until(`the API server has forgotten namespace ${namespace}`, () =>
    controlPlane.kubectl(["create", "configmap", "probe", "--dry-run=server", "-n", namespace]).then(
      () => false,
      (error: Error) => error.message.includes("not found"),
    ),
  );
}
