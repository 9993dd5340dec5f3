/**
 * `kubectl quorate import`: converts the configuration of corosync, Proxmox VE, libvirt or an OVA to manifests. It
 * never changes the source, and reports the settings that it cannot convert.
 */
export { addImporting } from "./command.ts";
