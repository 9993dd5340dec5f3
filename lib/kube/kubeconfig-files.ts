/** Reads and merges kubeconfig files by kubectl's rules, which @kubernetes/client-node does not follow. */

import { readFileSync } from "node:fs";
import { dirname, resolve, sep } from "node:path";
import { loadAll, YAML11_SCHEMA, YAMLException } from "js-yaml";
import { QuorateError } from "../errors.ts";
import { decodeText } from "../text.ts";
import type { KubeConfig } from "./kubeconfig.ts";
import { newKubeConfig } from "./new-kubeconfig.cjs";

/** The selected kubeconfig context, with its cluster and user. */
export interface Selection {
  readonly config: KubeConfig;
  /** The kubeconfig user's impersonation headers (uid, groups, extra), which the client library does not send. */
  readonly headers: Record<string, string[]>;
}

interface Entries {
  cluster: { server?: string };
  context: { cluster?: string; user?: string; namespace?: string };
  user: {
    tokenFile?: string;
    "auth-provider"?: { name?: string; config?: { "access-token"?: string } };
    exec?: { command?: string };
    "as-uid"?: string;
    "as-groups"?: string[];
    "as-user-extra"?: Record<string, string[]>;
  };
}

type Merged = { readonly [Kind in keyof Entries]: Map<string, Entries[Kind]> } & { current: string };
type Mapping = Record<string, unknown>;

const KINDS = ["cluster", "context", "user"] as const;
const PATHS = ["certificate-authority", "client-certificate", "client-key", "tokenFile"];

/**
 * Merges kubeconfigs: the first file to define a name or the current context wins. Missing files are skipped. An
 * unreadable one is an error, because skipping it could select a different cluster.
 * @throws QuorateError KubeconfigInvalid
 */
export function mergeFiles(files: readonly string[]): Merged {
  const merged: Merged = { cluster: new Map(), context: new Map(), user: new Map(), current: "" };
  for (const file of files) {
    try {
      addFile(merged, file);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === "ENOENT") continue;
      // Report only the line number: a YAMLException's message quotes the kubeconfig, and could leak credentials.
      const cause =
        error instanceof YAMLException ? `line ${(error.mark?.line ?? 0) + 1} is not YAML` : (error as Error).message;
      throw new QuorateError("KubeconfigInvalid", `kubeconfig ${file} cannot be read (${cause}): correct it`);
    }
  }
  return merged;
}

function addFile(merged: Merged, file: string): void {
  const text = decodeText(readFileSync(file));
  const document = mappingOf(loadAll(text, { schema: YAML11_SCHEMA, json: true })[0], "its content");
  if ((document.kind || "Config") !== "Config") throw new Error("its kind is not Config");
  const current = nameOf(document["current-context"], "current-context");
  merged.current ||= current;
  for (const kind of KINDS) {
    const list = document[`${kind}s`] ?? [];
    if (!Array.isArray(list)) throw new Error(`${kind}s is not a list`);
    const names = new Set<string>();
    for (const item of list.map((each) => mappingOf(each, `an entry of ${kind}s`))) {
      const name = nameOf(item.name, `the name of a ${kind}`);
      if (names.has(name)) throw new Error(`it defines ${kind} "${name}" twice`);
      names.add(name);
      const entry = withAbsolutePaths(mappingOf(item[kind], `${kind} "${name}"`), dirname(file));
      if (!merged[kind].has(name)) merged[kind].set(name, entry);
    }
  }
}

function mappingOf(value: unknown, what: string): Mapping {
  if (typeof (value ?? {}) !== "object" || Array.isArray(value)) throw new Error(`${what} is not a mapping`);
  return (value ?? {}) as Mapping;
}

function nameOf(value: unknown, what: string): string {
  if (typeof (value ?? "") !== "string") throw new Error(`${what} needs quotes`);
  return (value ?? "") as string;
}

/** Resolves an entry's paths against its file's folder, and drops empty values, which kubectl treats as absent. */
function withAbsolutePaths(entry: Mapping, folder: string): Mapping {
  const result = Object.fromEntries(Object.entries(entry).filter(([, value]) => value !== "" && value !== null));
  for (const key of PATHS) if (key in result) result[key] = resolve(folder, String(result[key]));
  const { exec } = result as Entries["user"];
  // Resolve a credential plugin's command only if it is a path. A bare name is looked up in $PATH.
  if (exec?.command?.includes(sep)) result.exec = { ...exec, command: resolve(folder, exec.command) };
  return result;
}

/**
 * Loads one context of the kubeconfigs. The others may be incomplete.
 * @param wanted overrides the current context
 * @throws QuorateError KubeconfigInvalid, ContextUnknown
 */
export function selectContext(files: readonly string[], wanted: string | undefined): Selection {
  const merged = mergeFiles(files);
  const name = wanted || merged.current;
  const invalid = (problem: string) =>
    new QuorateError("KubeconfigInvalid", `the kubeconfig (${files.join(", ")}) ${problem}`);
  if (name === "")
    throw invalid('is missing or has no current context: set KUBECONFIG, or run "kubectl config use-context"');
  const context = merged.context.get(name);
  if (context === undefined) {
    const known = [...merged.context.keys()].join(", ") || "none";
    throw new QuorateError("ContextUnknown", `the kubeconfig has no context "${name}"; it has: ${known}`);
  }
  const cluster = merged.cluster.get(context.cluster ?? "");
  if (!/^https?:\/\//i.test(cluster?.server ?? ""))
    throw invalid(`has no cluster with a server URL for context "${name}": correct that context, or choose another`);
  // Default to an empty user, because @kubernetes/client-node ignores the cluster's CA if a context has no user.
  const user = merged.user.get(context.user ?? "") ?? {};
  const { tokenFile } = user;
  const fromFile = tokenFile && { token: undefined, "auth-provider": { name: "tokenFile", config: { tokenFile } } };
  // Neither kubectl nor @kubernetes/client-node has these providers, so only a stored token works.
  const { name: provider = "", config: stored } = user["auth-provider"] ?? {};
  const ofCloud = ["azure", "gcp"].includes(provider) ? { token: stored?.["access-token"] } : undefined;
  if (ofCloud && !ofCloud.token)
    throw invalid(`has no token for the auth-provider ${provider} of context "${name}": use the cloud's exec plugin`);
  const config = newKubeConfig();
  config.loadFromString(
    JSON.stringify({
      clusters: [{ name, cluster }],
      users: [{ name, user: { ...user, ...ofCloud, ...fromFile } }],
      contexts: [{ name, context: { cluster: name, user: name, namespace: context.namespace } }],
      "current-context": name,
    }),
  );
  return { config, headers: impersonationOf(user) };
}

function impersonationOf(user: Entries["user"]): Selection["headers"] {
  const headers: Selection["headers"] = {};
  if (user["as-uid"]) headers["Impersonate-Uid"] = [user["as-uid"]];
  if (user["as-groups"]) headers["Impersonate-Group"] = user["as-groups"];
  for (const [key, values] of Object.entries(user["as-user-extra"] ?? {}))
    headers[`Impersonate-Extra-${encodeURIComponent(key)}`] = values;
  return headers;
}
