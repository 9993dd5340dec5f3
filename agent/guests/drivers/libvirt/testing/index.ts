/** Installs Debian's libvirt on test hosts that are containers or namespaces. */
export const LIBVIRT_PACKAGES = ["libvirt-daemon", "libvirt-daemon-driver-qemu", "libvirt-clients"];

/**
 * A script that replaces the package libvirt-daemon-system, without its services. Test hosts can delegate no cgroups,
 * and have no polkit.
 */
export const SET_UP_LIBVIRT = `
id libvirt-qemu >/dev/null 2>&1 || useradd --system --user-group libvirt-qemu
mkdir -p /etc/libvirt
printf '%s\\n' 'security_driver="none"' 'cgroup_controllers=[]' 'namespaces=[]' >/etc/libvirt/qemu.conf
printf '%s\\n' 'auth_unix_rw="none"' 'auth_unix_ro="none"' 'unix_sock_rw_perms="0700"' >/etc/libvirt/libvirtd.conf`;
