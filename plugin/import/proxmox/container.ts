/** The file of a container. This version runs none, so it becomes a description of what stays behind. Pure. */
import { quantityOf } from "../manifests.ts";
import { bytesOfSize, type KeyFile } from "./formats.ts";
import type { Settings } from "./settings.ts";

export function describeContainer({ settings, raw, sections }: KeyFile): string {
  const [cores, limit] = [settings.integer("cores", 1, 8192), settings.decimal("cpulimit")];
  const mebibytes = (key: string) => `${settings.integer(key, 0, 2 ** 31) ?? 512}Mi`;
  const given = (key: string) => (settings.text(key) ? `${key} ${settings.text(key)}` : undefined);
  const parts = [
    `${settings.flag("unprivileged") === true ? "unprivileged" : "privileged"} ${settings.text("ostype") ?? "system"}`,
    `${cores ?? "all"} CPUs${limit ? ` limited to ${limit}` : ""}`,
    `memory ${mebibytes("memory")}, swap ${mebibytes("swap")}`,
    ...settings.keys(/^(rootfs|(mp|unused)[0-9]+)$/).map((key) => mountOf(key, settings.options(key, "volume"))),
    ...settings.keys(/^net[0-9]+$/).map((key) => networkOf(settings.options(key))),
    ...["nameserver", "searchdomain", "features", "onboot", "startup", "tags", ...settings.keys(/^dev[0-9]+$/)].map(
      given,
    ),
    raw.length === 0 ? undefined : `raw settings ${[...new Set(raw.map(({ key }) => key))].join(", ")}`,
    sections.length === 0 ? undefined : `snapshots and pending changes ${sections.map(({ name }) => name).join(", ")}`,
  ];
  return parts.filter((part) => part !== undefined).join("; ");
}

function mountOf(key: string, options: Settings): string {
  const volume = options.text("volume") ?? "";
  const bytes = bytesOfSize(options.text("size"));
  const source = volume.startsWith("/")
    ? `the host's ${volume}`
    : `${volume} (${bytes ? quantityOf(bytes) : "no limit"})`;
  const words = [
    `${key} ${source}`,
    options.text("mp") && `at ${options.text("mp")}`,
    options.flag("ro") && "read-only",
    options.flag("acl") && "with ACLs",
    options.flag("replicate") === false && "not replicated",
  ];
  return words.filter(Boolean).join(" ");
}

function networkOf(options: Settings): string {
  const given = ["hwaddr", "tag", "ip", "gw", "ip6", "gw6", "firewall"].filter(
    (key) => options.text(key) !== undefined,
  );
  const details = given.map((key) => ` ${key}=${options.text(key)}`).join("");
  return `${options.text("name") ?? "eth0"} on ${options.text("bridge") ?? "no bridge"}${details}`;
}
