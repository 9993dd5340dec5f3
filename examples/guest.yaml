# A small virtual machine. Its files are in the image folder of each host, /var/lib/quorate/images.
apiVersion: quorate.dev/v1alpha1
kind: Guest
metadata:
  name: web1
  namespace: lab
spec:
  # Where it is created. It has no effect after that, and can stay in the file. Without it, the least loaded node is chosen.
  initialNodeName: n1
  resources:
    cpu: 1
    memory: 96Mi
  machine:
    driver: QEMU
    image: tiny
    kernel: tiny-vmlinux
    initrd: tiny-initrd
    networks:
      - name: lan
        bridge: br0
  volumes:
    - name: root
      storageName: tank
      size: 64Mi
