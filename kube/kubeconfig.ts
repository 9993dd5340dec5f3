/**
 * Of client-node only what reads a kubeconfig and signs in. Its clients, and the HTTP library that is only for them,
 * are a thousand modules:
 * they would double the time that a command takes to start, and take each agent some 30 MB of its host's memory.
 */
import { createRequire, registerHooks } from "node:module";
import { loadWith } from "./kubeconfig-stand-ins.ts";

const CONFIG = "/@kubernetes/client-node/dist/config.js";
const LEFT_OUT = ["undici", "socks", "./gen/index.js"];
const ON_DEMAND = ["socks-proxy-agent", "./azure_auth.js", "./gcp_auth.js", "./oidc_auth.js"];
const STAND_INS = new URL("kubeconfig-stand-ins.ts", import.meta.url).href;
const HTTP = new URL("node-http.ts", import.meta.url).href;

loadWith(createRequire(import.meta.resolve("@kubernetes/client-node/dist/config.js")));
const hooks = registerHooks({
  resolve: (specifier, context, next) => {
    if (!context.parentURL?.endsWith(CONFIG)) return next(specifier, context);
    if (specifier === "node:http") return next(HTTP, context);
    return next([...LEFT_OUT, ...ON_DEMAND].includes(specifier) ? STAND_INS : specifier, context);
  },
});
export const { KubeConfig } = await import("@kubernetes/client-node/dist/config.js").finally(() => hooks.deregister());
export type KubeConfig = InstanceType<typeof KubeConfig>;
export type { Cluster } from "@kubernetes/client-node";
