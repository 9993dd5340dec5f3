import type { NodeMachines } from "../../../crds/index.ts";
import type { Host } from "../../host/index.ts";
import { IMAGES } from "./names.ts";

/** The sockets of the modular daemon (virtqemud) and the monolithic one (libvirtd). */
export const LIBVIRT_SOCKETS = ["/run/libvirt/virtqemud-sock", "/run/libvirt/libvirt-sock"];

/** Detects libvirt for `ClusterNode.status.machines`. Does not connect, which would activate an idle daemon. */
export async function libvirtOffer({ folders }: Host): Promise<Pick<NodeMachines, "libvirt">> {
  if (!(await Promise.all(LIBVIRT_SOCKETS.map((socket) => folders.isThere(socket)))).includes(true)) return {};
  const xmlFiles = (await folders.list(IMAGES)).filter((name) => /^[A-Za-z0-9][\w+.-]{0,123}\.xml$/.test(name));
  return { libvirt: { xmlFiles: xmlFiles.sort().slice(0, 256) } };
}
