/** The libvirt driver. Domains are transient, and their XML comes from a root-owned file, never from the API. */
export { LibvirtDriver } from "./libvirt.ts";
export { eitherLive, type Live } from "./live.ts";
export { DOMAIN } from "./shape.ts";
