import assert from "node:assert/strict";
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { execa } from "execa";
import { PACKAGES, resolvePackages } from "./packages.ts";

const skip = !existsSync("/usr/bin/apt-get") && "needs apt";

test("packages are found in an index that has SHA-512 too, as Ubuntu's", { skip }, async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "quorate-apt-"));
  t.after(() => rmSync(folder, { recursive: true }));
  for (const name of ["etc/apt", "var/lib/apt/lists/partial", "var/cache/apt/archives/partial"])
    mkdirSync(join(folder, name), { recursive: true });
  const [sha256, sha512] = ["a".repeat(64), "b".repeat(128)];
  const paragraph = (name: string) =>
    `Package: ${name}\nVersion: 1\nArchitecture: all\nFilename: ${name}.deb\nSize: 1\nSHA256: ${sha256}\nSHA512: ${sha512}\n`;
  writeFileSync(join(folder, "Packages"), PACKAGES.map(paragraph).join("\n"));
  writeFileSync(join(folder, "etc/apt/sources.list"), `deb [trusted=yes] copy:${folder} ./\n`);
  writeFileSync(join(folder, "apt.conf"), `Dir "${folder}"; Dir::State::status "/dev/null"; APT::Sandbox::User "";\n`);
  process.env.APT_CONFIG = join(folder, "apt.conf");
  await execa("apt-get", ["update"]);
  assert.deepEqual(
    (await resolvePackages()).map((found) => found.sha256),
    PACKAGES.map(() => sha256),
  );
});
