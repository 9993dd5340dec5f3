/** Images that kubelets would fetch from a registry, which a lab does not have. Each holds one program. */
import { createHash } from "node:crypto";
import {
  copyFileSync,
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { basename, join } from "node:path";
import { cacheFolder } from "../tools/index.ts";
import { run } from "./run.ts";

const TAR = ["tar", "--sort=name", "--mtime=@0", "--owner=0", "--group=0", "--numeric-owner", "--create"];

/** Programs from packages are linked dynamically. */
const C_LIBRARY = ["/lib64/ld-linux-x86-64.so.2", "/lib/x86_64-linux-gnu/libc.so.6"];

/** The image that holds a pod's namespaces: a busybox that sleeps. The name is that of config.toml of containerd. */
export function ensurePauseImage(): Promise<string> {
  // PID 1 ignores signals that it has no handler for, which would delay the host's shutdown.
  const script = "trap 'exit 0' TERM INT; while :; do sleep 3600 & wait; done";
  return ensureImage("docker.io/library/pause:lab", "/usr/bin/busybox", ["sh", "-c", script]);
}

/** The archive, in the cache, of an image that has the program in /bin and runs it with these arguments. */
export async function ensureImage(name: string, program: string, args: readonly string[] = []): Promise<string> {
  const entrypoint = [join("/bin", basename(program)), ...args] as const;
  const key = createHash("sha256")
    .update(readFileSync(program))
    .update([name, ...entrypoint].join(" "))
    .digest("hex");
  const archive = join(cacheFolder("lab-programs"), `${basename(program)}-${key.slice(0, 12)}.tar`);
  if (existsSync(archive)) return archive;
  const work = mkdtempSync(join(cacheFolder("lab-programs"), "image-"));
  try {
    mkdirSync(join(work, "root/bin"), { recursive: true });
    copyFileSync(program, join(work, "root", entrypoint[0]));
    for (const file of C_LIBRARY) cpSync(file, join(work, "root", file), { dereference: true, recursive: true });
    await run([...TAR, `--file=${join(work, "layer.tar")}`, `--directory=${join(work, "root")}`, "."]);
    const layer = createHash("sha256")
      .update(readFileSync(join(work, "layer.tar")))
      .digest("hex");
    const config = {
      architecture: "amd64",
      os: "linux",
      config: { Entrypoint: entrypoint },
      rootfs: { type: "layers", diff_ids: [`sha256:${layer}`] },
    };
    const manifest = [{ Config: "config.json", RepoTags: [name], Layers: ["layer.tar"] }];
    writeFileSync(join(work, "config.json"), JSON.stringify(config));
    writeFileSync(join(work, "manifest.json"), JSON.stringify(manifest));
    const files = ["manifest.json", "config.json", "layer.tar"];
    await run([...TAR, `--file=${join(work, "image.tar")}`, `--directory=${work}`, ...files]);
    renameSync(join(work, "image.tar"), archive);
    return archive;
  } finally {
    rmSync(work, { recursive: true, force: true });
  }
}
