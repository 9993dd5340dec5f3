/** What client-node's config.js imports in place of the modules that kubeconfig.ts leaves out, or loads on demand. */

/** Below node_modules. */
export const CONFIG_MODULE = "/@kubernetes/client-node/dist/config.js";
const LEFT_OUT = ["undici", "socks", "./gen/index.js"];
const ON_DEMAND = ["socks-proxy-agent", "./azure_auth.js", "./gcp_auth.js", "./oidc_auth.js"];

/** The file of this folder that replaces an import, if any does. */
export function standInFor(specifier: string, importer: string): string | undefined {
  if (!importer.endsWith(CONFIG_MODULE)) return undefined;
  if (specifier === "node:http") return "node-http.ts";
  return [...LEFT_OUT, ...ON_DEMAND].includes(specifier) ? "kubeconfig-stand-ins.ts" : undefined;
}

let load: NodeJS.Require;

/** @param require resolves as config.js does */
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

/** Called with `new`. */
export function SocksProxyAgent(...args: unknown[]): unknown {
  return new (load("socks-proxy-agent").SocksProxyAgent)(...args);
}

/** The authenticator for a kubeconfig's `auth-provider` of this name. */
function onDemand(provider: string, className: string) {
  return class {
    #real: { applyAuthentication(...args: unknown[]): Promise<void> } | undefined;

    isAuthProvider(user: { authProvider?: { name?: string } }): boolean {
      return user.authProvider?.name === provider;
    }

    async applyAuthentication(...args: unknown[]): Promise<void> {
      this.#real ??= new (load(`./${provider}_auth.js`)[className])();
      await this.#real?.applyAuthentication(...args);
    }
  };
}

export const AzureAuth = onDemand("azure", "AzureAuth");
export const GoogleCloudPlatformAuth = onDemand("gcp", "GoogleCloudPlatformAuth");
export const OpenIDConnectAuth = onDemand("oidc", "OpenIDConnectAuth");
