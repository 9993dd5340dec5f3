import assert from "node:assert/strict";
import { test } from "node:test";
import { KubeConfig } from "./kubeconfig.ts";

async function optionsFor(user, cluster = {}) {
  const config = new KubeConfig();
  config.loadFromClusterAndUser({ name: "c", server: "https://api.invalid", ...cluster }, { name: "u", ...user });
  const options = {};
  await config.applyToHTTPSOptions(options);
  return options;
}

test("the authenticators that are loaded on demand sign in", async () => {
  const claims = Buffer.from(JSON.stringify({ exp: 2 ** 33 })).toString("base64url");
  const token = `${claims}.${claims}.signature`;
  const config = { "access-token": token, "id-token": token, expiry: "2999-01-01T00:00:00Z" };
  for (const name of ["azure", "gcp", "oidc"]) {
    const { headers } = await optionsFor({ authProvider: { name, config } });
    assert.equal(headers.Authorization, `Bearer ${token}`, name);
  }
});

test("a SOCKS proxy gets its agent", async () => {
  const { agent } = await optionsFor({}, { proxyUrl: "socks5://proxy.invalid:1080" });
  assert.deepEqual([agent.proxy.host, agent.proxy.type], ["proxy.invalid", 5]);
});
