# A small virtual machine, with a copy of its disk on the other host every minute.
apiVersion: quorate.dev/v1alpha1
kind: Guest
metadata:
  name: web1
  namespace: lab
spec:
  initialNodeName: n1
  resources:
    cpu: 1
    memory: 96Mi
  machine:
    hotPlug: Enabled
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
---
apiVersion: quorate.dev/v1alpha1
kind: HAResource
metadata:
  name: web1
  namespace: lab
spec:
  state: Started
---
apiVersion: quorate.dev/v1alpha1
kind: ReplicationJob
metadata:
  name: web1.n2
  namespace: lab
spec:
  guestName: web1
  targetNodeName: n2
  intervalSeconds: 60 # a failover loses about the last minute of writes
