/** Stubs that omit or defer the heavy imports of @kubernetes/client-node, to save startup time and memory. */

/** The path of client-node's kubeconfig module within node_modules. */
export const CONFIG_MODULE = "/@kubernetes/client-node/dist/config.js";
const LEFT_OUT = ["undici", "socks", "./gen/index.js"];
const ON_DEMAND = ["socks-proxy-agent", "./oidc_auth.js"];

/** The stub file to load when @kubernetes/client-node imports `specifier`; undefined to load the real module. */
export function standInFor(specifier: string, importer: string): string | undefined {
  if (!importer.endsWith(CONFIG_MODULE)) return undefined;
  if (specifier === "node:http") return "node-http.ts";
  return [...LEFT_OUT, ...ON_DEMAND].includes(specifier) ? "kubeconfig-stand-ins.ts" : undefined;
}

let load: NodeJS.Require;

/** Sets the `require` for the deferred imports of @kubernetes/client-node. It must resolve from its config.js. */
export function loadWith(require: NodeJS.Require): void {
  load = require;
}

function leftOut(): never {
  throw new Error("Quorate does not load the HTTP clients of client-node");
}

export {
  leftOut as Agent,
  leftOut as createConfiguration,
  leftOut as ProxyAgent,
  leftOut as ServerConfiguration,
  leftOut as SocksClient,
};

/** Loads the real SocksProxyAgent on first use. client-node calls this with `new`. */
export function SocksProxyAgent(...args: unknown[]): unknown {
  return new (load("socks-proxy-agent").SocksProxyAgent)(...args);
}

/** Loads the real authenticator only if a kubeconfig uses the `auth-provider` oidc. */
export class OpenIDConnectAuth {
  #real: { applyAuthentication(...args: unknown[]): Promise<void> } | undefined;

  isAuthProvider(user: { authProvider?: { name?: string } }): boolean {
    return user.authProvider?.name === "oidc";
  }

  async applyAuthentication(...args: unknown[]): Promise<void> {
    this.#real ??= new (load("./oidc_auth.js").OpenIDConnectAuth)();
    await this.#real?.applyAuthentication(...args);
  }
}
