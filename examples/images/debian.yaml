# A cloud image that the nodes download when a guest needs it (docs/how-to/images.md).
apiVersion: quorate.dev/v1alpha1
kind: GuestImage
metadata: { name: debian-13, namespace: lab }
spec:
  url: https://cloud.debian.org/images/cloud/trixie/latest/debian-13-generic-amd64.qcow2
  checksumURL: https://cloud.debian.org/images/cloud/trixie/latest/SHA512SUMS
