/**
 * Loads only the kubeconfig and authentication code of @kubernetes/client-node. Its API clients and their HTTP library
 * are a thousand modules, which would double a command's startup time and cost each agent about 30 MB.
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
