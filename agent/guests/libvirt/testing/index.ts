/** Debian's libvirt for hosts that are containers or namespaces. */
export const LIBVIRT_PACKAGES = ["libvirt-daemon", "libvirt-daemon-driver-qemu", "libvirt-clients"];

/**
 * A script that does what the package libvirt-daemon-system would, without its services. Such a host has no control
 * groups to give away, and no polkit.
 */
export const SET_UP_LIBVIRT = `
id libvirt-qemu >/dev/null 2>&1 || useradd --system --user-group libvirt-qemu
mkdir -p /etc/libvirt
printf '%s\\n' 'security_driver="none"' 'cgroup_controllers=[]' 'namespaces=[]' >/etc/libvirt/qemu.conf
printf '%s\\n' 'auth_unix_rw="none"' 'auth_unix_ro="none"' 'unix_sock_rw_perms="0700"' >/etc/libvirt/libvirtd.conf`;
