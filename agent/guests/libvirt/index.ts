/** Virtual machines that the host's libvirt runs, from XML of its administrator. */
export { LibvirtDriver } from "./libvirt.ts";
export { eitherLive, type Live } from "./live.ts";
export { DOMAIN } from "./shape.ts";
