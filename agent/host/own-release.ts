import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { QuorateError } from "../../lib/errors.ts";

/** An installed release of Quorate that can be copied to the host. */
export interface Release {
  /** Where Quorate is installed, in this process's mount namespace. */
  readonly folder: string;
  /** The package version, followed by a digest of the program. */
  readonly version: string;
  /** Path of the Node binary, relative to `folder`. */
  readonly node: string;
  /** Path of the bundled program, relative to `folder`. */
  readonly script: string;
}

/** The release that this process runs from. @throws QuorateError NotInstalled in a source checkout */
export function ownRelease(): Release {
  const script = process.argv[1] ?? "";
  if (basename(script) !== "quorate.mjs") {
    throw new QuorateError(
      "NotInstalled",
      "the agent runs from its installed program (/opt/quorate), which it copies to the host for the keeper; this is a checkout: build the image first",
    );
  }
  const folder = dirname(dirname(script));
  const { version } = JSON.parse(readFileSync(join(folder, "package.json"), "utf8")) as { version: string };
  const digest = createHash("sha256").update(readFileSync(script)).digest("hex").slice(0, 12);
  return { folder, version: `${version}-${digest}`, node: "bin/node", script: "lib/quorate.mjs" };
}
