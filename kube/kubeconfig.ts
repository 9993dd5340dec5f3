/**
 * Of client-node only what reads a kubeconfig and signs in. Its clients, and the HTTP library that is only for them,
 * are a thousand modules:
 * they would double the time that a command takes to start, and take each agent some 30 MB of its host's memory.
 */
import { createRequire, registerHooks } from "node:module";
import { loadWith, standInFor } from "./kubeconfig-stand-ins.ts";

loadWith(createRequire(import.meta.resolve("@kubernetes/client-node/dist/config.js")));
const hooks = registerHooks({
  resolve: (specifier, context, next) => {
    const standIn = standInFor(specifier, context.parentURL ?? "");
    return next(standIn === undefined ? specifier : new URL(standIn, import.meta.url).href, context);
  },
});
export const { KubeConfig } = await import("@kubernetes/client-node/dist/config.js").finally(() => hooks.deregister());
export type KubeConfig = InstanceType<typeof KubeConfig>;
export type { Cluster } from "@kubernetes/client-node";
