import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { execa } from "execa";
import { RESTIC_VERSION } from "../../e2e/tools/index.ts";
import { programVersion, resolvePackages } from "../image/index.ts";

/** A JSON reviver that drops esbuild from the SBOM: npm installs it to compile the plugin, but no release has it. */
function withoutBundler(_key: string, value: unknown): unknown {
  if (!Array.isArray(value)) return value;
  return value.filter((each) => !/^@?esbuild[@/]/.test(each["bom-ref"] ?? each.ref ?? each));
}

/**
 * CycloneDX: the npm packages of the program, Node among them, restic, and the Debian packages of the image.
 * @returns the name of the file in `out`
 */
export async function writeSbom(repository: string, out: string): Promise<string> {
  const args = ["sbom", "--sbom-format=cyclonedx", "--sbom-type=application", "--omit=dev", "--package-lock-only"];
  const { stdout } = await execa("npm", args, { cwd: repository, timeout: 300_000 });
  const sbom = JSON.parse(stdout, withoutBundler) as {
    metadata: { component: { name: string } };
    components: object[];
  };
  // npm names the root component after the checkout's folder.
  sbom.metadata.component.name = "quorate";
  const vendor = /^ID=(\w+)$/m.exec(readFileSync("/etc/os-release", "utf8"))?.[1] ?? "debian";
  for (const { file, sha256 } of await resolvePackages()) {
    const [name = "", version = "", architecture = ""] = decodeURIComponent(file)
      .replace(/\.deb$/, "")
      .split("_");
    const purl = `pkg:deb/${vendor}/${name}@${encodeURIComponent(version)}?arch=${architecture}`;
    const hashes = [{ alg: "SHA-256", content: sha256 }];
    sbom.components.push({ "bom-ref": purl, type: "library", name, version, purl, hashes });
  }
  const purl = `pkg:golang/github.com/restic/restic@v${RESTIC_VERSION}`;
  sbom.components.push({ "bom-ref": purl, type: "application", name: "restic", version: RESTIC_VERSION, purl });
  const name = `quorate-${programVersion()}.cdx.json`;
  writeFileSync(join(out, name), `${JSON.stringify(sbom, undefined, 2)}\n`);
  return name;
}
