import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { globSync, mkdtempDisposableSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { promisify } from "node:util";
import { bundleProgram } from "./bundle.ts";

test("the bundle authenticates by exec plugin, token and OIDC, without the clients that it omits", async () => {
  const folder = mkdtempSync(join(tmpdir(), "quorate-bundle-"));
  const signedInAs: (string | undefined)[] = [];
  const server = createServer((request, response) => {
    signedInAs.push(request.headers.authorization);
    response
      .writeHead(403, { "content-type": "application/json" })
      .end(JSON.stringify({ kind: "Status", status: "Failure", reason: "Forbidden", message: "no", code: 403 }));
  });
  try {
    await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
    await bundleProgram(folder);
    const credential = JSON.stringify({
      apiVersion: "client.authentication.k8s.io/v1",
      kind: "ExecCredential",
      status: { token: "of-the-program" },
    });
    const exec = {
      apiVersion: "client.authentication.k8s.io/v1",
      command: "printf",
      args: ["%s", credential],
      interactiveMode: "Never",
    };
    const claims = Buffer.from(JSON.stringify({ exp: 2 ** 33 })).toString("base64url");
    const idToken = `${claims}.${claims}.signature`;
    const oidc = { "auth-provider": { name: "oidc", config: { "id-token": idToken } } };
    for (const user of [{ exec }, { token: "of-the-file" }, oidc]) {
      const kubeconfig = {
        apiVersion: "v1",
        kind: "Config",
        clusters: [
          {
            name: "c",
            cluster: {
              server: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
              "insecure-skip-tls-verify": true,
            },
          },
        ],
        users: [{ name: "u", user }],
        contexts: [{ name: "x", context: { cluster: "c", user: "u", namespace: "lab" } }],
        "current-context": "x",
      };
      writeFileSync(join(folder, "config"), JSON.stringify(kubeconfig));
      const command = [join(folder, "lib/quorate.mjs"), "plugin", "nodes"];
      await promisify(execFile)(process.execPath, command, {
        env: { PATH: process.env.PATH, KUBECONFIG: join(folder, "config") },
        timeout: 60_000,
      }).catch(() => undefined);
    }
    assert.deepEqual([...new Set(signedInAs)], ["Bearer of-the-program", "Bearer of-the-file", `Bearer ${idToken}`]);
  } finally {
    server.close();
    rmSync(folder, { recursive: true, force: true });
  }
});

test("each chunk of the bundle loads", async () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), "quorate-bundle-"));
  await bundleProgram(folder.path);
  const chunks = globSync(join(folder.path, "lib/*-*.mjs"));
  assert.ok(chunks.length > 10);
  const program = "for (const chunk of process.argv.slice(1)) await import(chunk);";
  await promisify(execFile)(process.execPath, ["--input-type=module", "--eval", program, ...chunks]);
});

test("no part loads a package by itself: in the bundle its names may be one level deeper than in a checkout", () => {
  const root = join(import.meta.dirname, "../..");
  const parts = "{agent,bin,controllers,crds,lib,plugin,simulator}/**/*.ts";
  const sources = globSync(parts, { cwd: root }).filter((file) => !file.endsWith(".test.ts"));
  assert.ok(sources.length > 300);
  const alone = sources.filter((file) => /\bimport\("(?!\.|node:)/.test(readFileSync(join(root, file), "utf8")));
  assert.deepEqual(alone, []);
});
