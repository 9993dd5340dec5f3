import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { dump } from "js-yaml";
import { imageConfig, packLayer, programVersion } from "../image/index.ts";

/**
 * Packs the program folder, for krew and for hosts without dpkg, and writes krew's manifest.
 * @param url of the folder in which the release is published
 * @returns the names of the files in `out`
 */
export async function writeKrewPlugin(program: string, out: string, url: string): Promise<string[]> {
  const { architecture } = imageConfig();
  const archive = `quorate-${programVersion()}-linux-${architecture}.tar.gz`;
  const { digest } = await packLayer(program, join(out, archive));
  const manifest = {
    apiVersion: "krew.googlecontainertools.github.com/v1alpha2",
    kind: "Plugin",
    metadata: { name: "quorate" },
    spec: {
      version: `v${programVersion()}`,
      shortDescription: "Manage Quorate high-availability clusters",
      description: "Shows the state of Quorate clusters, and starts, stops, moves and replicates their guests.\n",
      platforms: [
        {
          selector: { matchLabels: { os: "linux", arch: architecture } },
          uri: url === "" ? archive : `${url.replace(/\/$/, "")}/${archive}`,
          sha256: digest.slice("sha256:".length),
          bin: "bin/kubectl-quorate",
        },
      ],
    },
  };
  // krew wants the file to have the name of the plugin.
  writeFileSync(join(out, "quorate.yaml"), dump(manifest, { lineWidth: -1 }));
  return [archive, "quorate.yaml"];
}
