/**
 * Of client-node only what reads a kubeconfig and signs in. Its clients, and the HTTP library that is only for them, are a thousand modules:
 * they would double the time that a command takes to start, and take each agent some 30 MB of its host's memory.
 */
import { registerHooks } from "node:module";

const CONFIG = "/@kubernetes/client-node/dist/config.js";
const LEFT_OUT = ["undici", "./gen/index.js"];
const STAND_INS = ["Agent", "ProxyAgent", "ServerConfiguration", "createConfiguration"]
  .map((name) => `export function ${name}() { throw new Error("Quorate does not load ${name} of client-node"); }`)
  .join("\n");

const hooks = registerHooks({
  resolve: (specifier, context, next) =>
    context.parentURL?.endsWith(CONFIG) && LEFT_OUT.includes(specifier)
      ? { url: `data:text/javascript,${encodeURIComponent(STAND_INS)}`, shortCircuit: true }
      : next(specifier, context),
});
export const { KubeConfig } = await import("@kubernetes/client-node/dist/config.js").finally(() => hooks.deregister());
export type KubeConfig = InstanceType<typeof KubeConfig>;
export type { Cluster } from "@kubernetes/client-node";
