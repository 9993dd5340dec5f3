/** Keeps both bundles small and quick to start, although the sources import libraries by their public entries. */
import type { Plugin } from "esbuild";

/** The modules to omit: a pattern for the importing file, and one for its imports. */
export type Unused = readonly [importer: RegExp, imports: RegExp];

/** Quorate uses only `KubeConfig`, and none of its methods that make the library's own API clients. */
export const API_CLIENTS: readonly Unused[] = [
  [/\/@kubernetes\/client-node\/dist\/index\.js$/, /^(?!\.\/(config|exec_credential_policy)\.js$)/],
  [/\/@kubernetes\/client-node\/dist\/config\.js$/, /^(undici|socks|\.\/gen\/index\.js)$/],
];

/** The kinds and transports of metrics that Quorate does not use. */
export const OTHER_METRICS: Unused = [
  /\/prom-client\/index\.js$/,
  /\/(cluster|metricAggregators|pushgateway|summary)$/,
];

/** An esbuild plugin that omits modules which are never called, but whose packages are not marked free of side effects. */
export function omit(...unused: readonly Unused[]): Plugin {
  return {
    name: "omit",
    setup({ onResolve, onLoad }) {
      onResolve({ filter: /./ }, ({ path, importer }) =>
        unused.some(([from, imports]) => from.test(importer) && imports.test(path))
          ? { path, namespace: "omitted" }
          : undefined,
      );
      onLoad({ filter: /./, namespace: "omitted" }, () => ({ contents: "", loader: "empty" }));
    },
  };
}

/** An esbuild plugin that delays the SOCKS client until a kubeconfig names such a proxy. It costs 5 % of a command. */
export const socksOnDemand: Plugin = {
  name: "on-demand",
  setup({ onResolve, onLoad }) {
    onResolve({ filter: /^socks-proxy-agent$/, namespace: "file" }, ({ path, resolveDir }) => ({
      path,
      namespace: "on-demand",
      pluginData: resolveDir,
    }));
    onLoad({ filter: /./, namespace: "on-demand" }, ({ path, pluginData }) => ({
      contents: `module.exports = { get SocksProxyAgent() { return require("${path}").SocksProxyAgent; } };`,
      resolveDir: pluginData,
    }));
  },
};
