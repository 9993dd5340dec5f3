import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { QuorateError } from "../../lib/errors.ts";

/** A program of this image that can be copied to the host. */
export interface Release {
  /** The path for this process. */
  readonly folder: string;
  /** Depends on the content. */
  readonly version: string;
  /** Of Node, relative to the folder. */
  readonly node: string;
  /** Of the program, relative to the folder. */
  readonly script: string;
}

/**
 * The program folder of this process's image, named after its content.
 * @throws QuorateError NotInstalled in a checkout
 */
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
