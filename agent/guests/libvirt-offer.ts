import type { NodeMachines } from "../../crds/index.ts";
import type { Host } from "../host/index.ts";
import { IMAGES } from "./names.ts";

/** Of the modular daemon, and of the monolithic one. */
export const LIBVIRT_SOCKETS = ["/run/libvirt/virtqemud-sock", "/run/libvirt/libvirt-sock"];

/** For `ClusterNode.status.machines`. It does not connect: that would wake a daemon that nobody needs. */
export async function libvirtOffer({ folders }: Host): Promise<Pick<NodeMachines, "libvirt">> {
  if (!(await Promise.all(LIBVIRT_SOCKETS.map((socket) => folders.isThere(socket)))).includes(true)) return {};
  const xmlFiles = (await folders.list(IMAGES)).filter((name) => /^[A-Za-z0-9][\w+.-]{0,123}\.xml$/.test(name));
  return { libvirt: { xmlFiles: xmlFiles.sort().slice(0, 256) } };
}
