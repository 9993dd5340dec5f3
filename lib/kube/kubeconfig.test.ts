import assert from "node:assert/strict";
import { mkdtempDisposableSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { selectContext } from "./kubeconfig-files.ts";

async function optionsFor(user, cluster = {}) {
  using folder = mkdtempDisposableSync(join(tmpdir(), "quorate-kubeconfig-"));
  const file = join(folder.path, "config");
  const document = {
    clusters: [{ name: "c", cluster: { server: "https://api.invalid", ...cluster } }],
    users: [{ name: "u", user }],
    contexts: [{ name: "x", context: { cluster: "c", user: "u" } }],
  };
  writeFileSync(file, JSON.stringify(document));
  const { config } = selectContext([file], "x");
  const options = {};
  await config.applyToHTTPSOptions(options);
  return options;
}

test("auth-providers sign in with their stored token", async () => {
  const claims = Buffer.from(JSON.stringify({ exp: 2 ** 33 })).toString("base64url");
  const token = `${claims}.${claims}.signature`;
  const config = { "access-token": token, "id-token": token, expiry: "2999-01-01T00:00:00Z" };
  for (const name of ["azure", "gcp", "oidc"]) {
    const { headers } = await optionsFor({ "auth-provider": { name, config } });
    assert.equal(headers.Authorization, `Bearer ${token}`, name);
  }
  await assert.rejects(optionsFor({ "auth-provider": { name: "gcp" } }), /no token .* gcp .*exec plugin/);
});

test("a SOCKS proxy gets its agent", async () => {
  const { agent } = await optionsFor({}, { "proxy-url": "socks5://proxy.invalid:1080" });
  assert.deepEqual([agent.proxy.host, agent.proxy.type], ["proxy.invalid", 5]);
});

/** Every site uses the same names for its cluster and user, as kubeadm and k3s do. */
const site = (name) => `
clusters: [{name: default, cluster: {server: "https://${name}.invalid"}}, {name: half, cluster: {server: ""}}]
contexts:
- {name: typo, context: {cluster: "", user: ""}}
- {name: ${name}, context: {cluster: default, user: default, namespace: ${name}}}
users: [{name: default, user: {token: secret, exec: {command: ./login}}}]
current-context: ${name}
`;

/** @param texts undefined stands for a missing file */
function select(texts, context = "") {
  using folder = mkdtempDisposableSync(join(tmpdir(), "quorate-kubeconfig-"));
  const files = texts.map((text, index) => {
    const file = join(folder.path, `file${index}`);
    if (text !== undefined) writeFileSync(file, text);
    return file;
  });
  const { config } = selectContext(files, context);
  assert.equal(config.getCurrentUser().exec.command, join(folder.path, "login"));
  return `${config.getCurrentCluster().server} ${config.getContexts()[0].namespace}`;
}

test("the first file that defines a name or the current context wins", () => {
  const [staging, production] = [site("staging"), site("production")];
  for (const first of [staging, Buffer.from(`\ufeff${staging}`, "utf16le")])
    assert.equal(select([undefined, "", first, production]), "https://staging.invalid staging");
  assert.equal(select([staging, production], "production"), "https://staging.invalid production");
  assert.equal(select(['current-context: ""', production]), "https://production.invalid production");
});

test("a broken file or context is an error, although another file is usable", () => {
  for (const [text, message] of [
    ["users: [{token: secret}\n\t:", /file0 cannot be read \(line \d is not YAML\): correct it$/],
    ["text", /file0 .*not a mapping/],
    ["kind: Pod", /file0 .*not Config/],
    ["users: [{name: a}, {name: a}]", /file0 .*user "a" twice/],
    ["current-context: typo", /no cluster with a server URL for context "typo"/],
    ["current-context: gone", /no context "gone"; it has: typo, production/],
  ])
    assert.throws(() => select([text, site("production")]), { class: "user", message });
  assert.throws(() => selectContext([tmpdir()], undefined), /EISDIR/);
});
