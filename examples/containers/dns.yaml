# An unprivileged container. Upload its root file system as debian-13-root first (docs/how-to/containers.md).
apiVersion: quorate.dev/v1alpha1
kind: Guest
metadata: { name: dns1, namespace: lab }
spec:
  runStrategy: Always
  resources: { cpu: 1, memory: 512Mi }
  container:
    image: debian-13-root
    nesting: true
    networks: [{ name: eth0, bridge: br0 }]
  volumes: [{ name: root, storageName: tank, size: 8Gi }]
