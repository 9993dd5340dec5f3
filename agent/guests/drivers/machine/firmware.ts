import type { Host } from "../../../host/index.ts";

/** Folders of QEMU firmware descriptors (docs/interop/firmware.json). The first overrides the second. */
const DESCRIPTORS = ["/etc/qemu/firmware", "/usr/share/qemu/firmware"];

/** A build of UEFI on this host. */
export interface Uefi {
  readonly code: string;
  /** The file with a new machine's initial UEFI variables. */
  readonly template: string;
  readonly variablesBytes: number;
  /** The initial UEFI variables have enrolled keys, so the firmware enforces Secure Boot. */
  readonly secureBoot: boolean;
  readonly needsSmm: boolean;
}

interface FlashFile {
  readonly filename?: string;
  readonly format?: string;
}

interface Descriptor {
  readonly "interface-types"?: string[];
  readonly mapping?: { readonly executable?: FlashFile; readonly "nvram-template"?: FlashFile };
  readonly targets?: { readonly architecture?: string }[];
  readonly features?: string[];
}

/** The builds of UEFI for x86-64 that keep their variables in a raw file, in the distribution's order of preference. */
export async function findUefi(host: Host): Promise<Uefi[]> {
  const files = new Map<string, string>();
  for (const folder of DESCRIPTORS.toReversed())
    for (const name of await host.folders.list(folder)) files.set(name, `${folder}/${name}`);
  const found: Uefi[] = [];
  for (const [, path] of [...files].sort()) {
    const uefi = await readDescriptor(host, path).catch(() => undefined);
    if (uefi !== undefined) found.push(uefi);
  }
  return found;
}

async function readDescriptor(host: Host, path: string): Promise<Uefi | undefined> {
  const { mapping, targets, features = [], ...rest } = JSON.parse(String(await host.readFile(path))) as Descriptor;
  const [code, template] = [mapping?.executable, mapping?.["nvram-template"]].map((file) =>
    file?.format === "raw" ? file.filename : undefined,
  );
  const fits = rest["interface-types"]?.includes("uefi") && targets?.some((each) => each.architecture === "x86_64");
  if (!fits || code === undefined || template === undefined) return undefined;
  const variables = await host.readFile(template);
  if (variables === undefined) return undefined;
  const [secureBoot, needsSmm] = [features.includes("enrolled-keys"), features.includes("requires-smm")];
  return { code, template, variablesBytes: variables.length, secureBoot, needsSmm };
}
