/**
 * Loads @kubernetes/client-node on first use. From the sources that takes a second, and most tests and simulations read
 * no kubeconfig. This file is CommonJS, because only `require` is both synchronous and visible to a bundler.
 */
exports.newKubeConfig = () => new (require("./kubeconfig.ts").KubeConfig)();
