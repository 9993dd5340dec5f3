# Manifests that look unusual and are accepted. "before" is the object that exists and is changed.
# The test fills in apiVersion and namespace.

- name: a long name with a short corosync name
  manifest:
    kind: Cluster
    metadata: { name: berlin-data-centre.example }
    spec:
      clusterName: berlin
      links:
        - { network: 10.6.0.0/24 }
        - { network: 10.6.1.0/24 }

- name: links of IP version 6
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: "fd00:6::/64" }

- name: links whose addresses are on the nodes
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - {}
        - {}

- name: one of two links moved
  before:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
        - { network: 10.6.1.0/24 }
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
        - { network: 10.7.1.0/24 }

- name: the only link moved
  before:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.7.0.0/24 }

- name: a link added
  before:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
        - { network: 10.6.1.0/24 }

- name: a link removed by its number
  before:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { number: 0, network: 10.6.0.0/24 }
        - { number: 1, network: 10.6.1.0/24 }
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { number: 1, network: 10.6.1.0/24 }

- name: numbers given to links that had none
  before:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
        - { network: 10.6.1.0/24 }
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { number: 0, network: 10.6.0.0/24 }
        - { number: 1, network: 10.6.1.0/24 }

- name: the name spelled out that was derived
  before:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
        - { network: 10.6.1.0/24 }
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      clusterName: lab
      links:
        - { network: 10.6.0.0/24 }
        - { network: 10.6.1.0/24 }

- name: a quorum override
  before:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
        - { network: 10.6.1.0/24 }
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
        - { network: 10.6.1.0/24 }
      quorumOverride: { expectedVotes: 1, reason: n2 and n3 burnt, expirationTime: "2030-01-01T00:00:00Z" }

- name: a quorum override removed together with another change
  before:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
        - { network: 10.6.1.0/24 }
      quorumOverride: { expectedVotes: 1, reason: n2 and n3 burnt, expirationTime: "2030-01-01T00:00:00Z" }
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
        - { network: 10.6.1.0/24 }
      tokenMilliseconds: 5000

- name: every type of storage
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
        - { network: 10.6.1.0/24 }
      storages:
        - { name: tank, type: ZFS, dataset: tank/guests }
        - name: pool
          type: Btrfs
          path: /srv/pool
          nodeNames: [n1, n2]
        - { name: nfs, type: Directory, path: /srv/nfs, shared: true }

- name: a storage added beside another
  before:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
        - { network: 10.6.1.0/24 }
      storages:
        - { name: tank, type: ZFS, dataset: tank/a }
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
        - { network: 10.6.1.0/24 }
      storages:
        - { name: tank, type: ZFS, dataset: tank/a }
        - { name: fast, type: ZFS, dataset: fast/a }

- name: a QDevice with everything
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
        - { network: 10.6.1.0/24 }
      qdevice:
        host: qnetd.example
        port: 5404
        algorithm: FFSplit
        tieBreaker: "3"
        allowOddNodes: true
        certificateAuthority: &authority |
          -----BEGIN CERTIFICATE-----
          MIIB
          -----END CERTIFICATE-----

- name: the file of a QDevice's authority, which begins with a description
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
      qdevice:
        host: qnetd.example
        certificateAuthority: "Certificate:\n    Data:\n\n-----BEGIN CERTIFICATE-----\nMIIB\r\nAAAA\n-----END CERTIFICATE-----\n"

- name: a QDevice that Quorate runs
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
      tokenCoefficientMilliseconds: 0
      qdevice: { managed: true }

- name: rebalancing with its defaults
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
        - { network: 10.6.1.0/24 }
      ha:
        scheduler:
          mode: Dynamic
          autoRebalance: {}
        disarm: Freeze

- name: a direct cable between two hosts
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: "10.6.0.4/31" }

- name: a link-local network of IP version 4
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: "169.254.0.0/16" }

- name: public addresses
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 223.255.254.0/24 }
        - { network: "2001:db8::/32" }

- name: the largest networks
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.0.0.0/8 }
        - { network: "fd00::/8" }

- name: a tie breaker that is the largest node id
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
      qdevice: { host: 10.9.0.1, certificateAuthority: *authority, algorithm: FFSplit, tieBreaker: "9999" }

- name: storages whose names begin alike
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
      storages:
        - { name: a, type: ZFS, dataset: tank/a }
        - { name: ab, type: ZFS, dataset: tank/ab }
        - { name: b, type: Directory, path: /srv/a }
        - { name: c, type: Directory, path: /srv/ab }

- name: paths of the host that are no part of its system
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
      storages:
        - { name: a, type: Directory, path: /etcetera }
        - { name: b, type: Directory, path: /var/lib/guests }
        - { name: c, type: Directory, path: /mnt/tmp }
        - { name: d, type: Directory, path: /home/guests }
        - { name: e, type: Directory, path: /opt/usr }

- name: pools whose names are nearly reserved
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
      storages:
        - { name: a, type: ZFS, dataset: logs }
        - { name: b, type: ZFS, dataset: tank/mirror }
        - { name: c, type: ZFS, dataset: raid }

- name: a node that is only a name
  manifest:
    kind: ClusterNode
    metadata: { name: n1 }

- name: a node named by its full host name
  manifest:
    kind: ClusterNode
    metadata: { name: n1.example.com }
    spec: { votes: 0, availability: Maintenance }

- name: one of two addresses moved
  before:
    kind: ClusterNode
    metadata: { name: n1 }
    spec:
      links:
        - { number: 0, address: 10.6.0.1 }
        - { number: 1, address: 10.6.1.1 }
  manifest:
    kind: ClusterNode
    metadata: { name: n1 }
    spec:
      links:
        - { number: 0, address: 10.6.0.1 }
        - { number: 1, address: n1-b.example.com }

- name: hardware fencing with two levels
  manifest:
    kind: ClusterNode
    metadata: { name: n1 }
    spec:
      fencing:
        mode: Both
        afterFailure: Recover
        devices:
          - name: bmc
            agent: fence_ipmilan
            parameters: { ip: 10.9.0.1, lanplus: "1", ipmitool_timeout: "5", username: "quorate power" }
          - name: pdu
            agent: fence_apc
            level: 2
            parameters: { plug: "7", ssh: "1", identity_file: /etc/quorate/pdu, plug-separator: ":" }

- name: a host detached with its name
  manifest:
    kind: ClusterNode
    metadata: { name: n1 }
    spec:
      detach: { confirm: n1 }

- name: names that begin like a special address
  manifest:
    kind: ClusterNode
    metadata: { name: n1 }
    spec:
      links:
        - { number: 0, address: "127.example.com" }
        - { number: 1, address: "localhosts.example.com" }
        - { number: 2, address: "169.254.1.1" }
        - { number: 3, address: "1.127.0.1" }

- name: the second watchdog
  manifest:
    kind: ClusterNode
    metadata: { name: n1 }
    spec:
      watchdog: { device: /dev/watchdog1, module: ipmi_watchdog }

- name: the old name of a watchdog with a rare driver
  manifest:
    kind: ClusterNode
    metadata: { name: n1 }
    spec:
      watchdog: { device: /dev/watchdog, module: sp5100_tco }

- name: a machine of libvirt by XML
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      machine: { driver: Libvirt, xml: web1.xml }

- name: a container
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      container: { config: web1.conf }
      resources: { cpu: 0, memory: 1536Mi }

- name: a container by its fields
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      container:
        image: debian-13-root
        idMap: [{ containerId: 0, hostId: 200000, count: 65536 }]
        networks: [{ name: eth0, bridge: br0, address: 192.0.2.10/24, ipv6Address: "2001:db8::10/64", ipv6Gateway: "fe80::1" }]
        hostFolders: [{ name: films, hostPath: /srv/films, mountPath: /root/.films }]
      volumes:
        - { name: root, storageName: tank, size: 8Gi }
        - { name: data, storageName: tank, size: 8Gi, mountPath: /srv/data }

- name: a service instance
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      service: { unit: web@1.service }

- name: a volume that grows and one that is added
  before:
    kind: Guest
    metadata: { name: web1 }
    spec:
      machine: {}
      volumes:
        - { name: root, storageName: tank, size: 8Gi }
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      machine: {}
      volumes:
        - { name: root, storageName: tank, size: 9Gi }
        - { name: data, storageName: tank, size: 1Ti }

- name: other wishes for a guest that has no node and number yet
  before:
    kind: Guest
    metadata: { name: web1 }
    spec:
      machine: { kernel: tiny }
      initialNodeName: n1
      vmid: 100
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      machine: { kernel: tiny }
      initialNodeName: rack-2.example
      vmid: 101

- name: a vmid outside of the range
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      machine: { kernel: tiny }
      vmid: 7

- name: volumes with and without a bootOrder, in any order, which changes
  before:
    kind: Guest
    metadata: { name: web1 }
    spec:
      machine: {}
      volumes:
        - { name: root, storageName: tank, size: 8Gi, bootOrder: 1 }
        - { name: rescue, storageName: tank, size: 8Gi }
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      machine: {}
      volumes:
        - { name: data, storageName: tank, size: 8Gi }
        - { name: root, storageName: tank, size: 8Gi, bootOrder: 100 }
        - { name: rescue, storageName: tank, size: 8Gi, bootOrder: 1 }

- name: volumes of every size
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      machine: { kernel: tiny }
      volumes:
        - { name: v0, storageName: tank, size: "100Ti" }
        - { name: v1, storageName: tank, size: "128Ti" }
        - { name: v2, storageName: tank, size: "102400Gi" }
        - { name: v3, storageName: tank, size: "104857600Mi" }
        - { name: v4, storageName: tank, size: "1P" }
        - { name: v5, storageName: tank, size: "7Pi" }
        - { name: v6, storageName: tank, size: "1048576" }
        - { name: v7, storageName: tank, size: "1Mi" }
        - { name: v8, storageName: tank, size: "9007199254740991" }

- name: memory of 100Ti
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      machine: { kernel: tiny }
      resources: { memory: 100Ti }

- name: a machine that boots over its network
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      machine:
        networks:
          - { name: lan, bridge: br0 }

- name: the smallest machine
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      machine: { kernel: tiny }
      resources: { cpu: 1, memory: 16Mi }

- name: a service with little memory
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      service: { unit: web.service }
      resources: { cpu: 0, memory: 1Mi }

- name: two interfaces on one bridge
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      machine:
        networks:
          - { name: lan, bridge: lo0, macAddress: "52:54:00:12:34:56" }
          - { name: dmz, bridge: lo0, macAddress: "52:54:00:12:34:57" }
          - { name: any, bridge: br0 }
          - { name: more, bridge: br0 }

- name: a service whose name begins like one of the host
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      service: { unit: rebooter.service }

- name: a server of files
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      service: { unit: nfs-server.service }

- name: an HAResource with defaults only
  manifest:
    kind: HAResource
    metadata: { name: web1 }

- name: a group with dots in its name
  manifest:
    kind: HAResource
    metadata: { name: web1 }
    spec:
      groupName: first.two

- name: a group of a node with its full host name
  manifest:
    kind: HAGroup
    metadata: { name: first }
    spec:
      nodes:
        - { name: node-1.example.com }

- name: a rule of two guests apart
  manifest:
    kind: HARule
    metadata: { name: apart }
    spec:
      guestAffinity:
        guestNames: [web1, web2]
        affinity: Apart

- name: a rule of guests and nodes by label, with a node by name
  manifest:
    kind: HARule
    metadata: { name: racks }
    spec:
      nodeAffinity:
        guestSelector: { matchLabels: { app: web } }
        nodes:
          - { name: n9, priority: 3 }
        nodeSelectors:
          - { matchLabels: { rack: r1 }, priority: 2 }
          - { matchExpressions: [{ key: rack, operator: Exists }] }

- name: a rule that keeps one guest apart from all with a label
  manifest:
    kind: HARule
    metadata: { name: apart }
    spec:
      guestAffinity:
        guestNames: [db]
        guestSelector: { matchLabels: { tier: database } }
        affinity: Apart

- name: a rule that spreads all guests over zones
  manifest:
    kind: HARule
    metadata: { name: zones }
    spec:
      spread:
        guestSelector: {}
        topologyKey: topology.kubernetes.io/zone

- name: a group of nodes by label
  manifest:
    kind: HAGroup
    metadata: { name: fast }
    spec:
      nodeSelectors:
        - { matchLabels: { disk: ssd } }

- name: a guest that comes last
  manifest:
    kind: HAResource
    metadata: { name: web1 }
    spec:
      recoveryPriority: -1000

- name: a job with everything
  manifest:
    kind: ReplicationJob
    metadata: { name: web1.n2 }
    spec:
      guestName: web1
      targetNodeName: n2
      schedule: mon..fri 8..17,22:0/15
      timeZone: Europe/Berlin
      bandwidth: 50M
      suspend: true
      runNow: "2026-11-21"
      retention:
        source: { last: 2 }
        target: { grid: 24x1h|7x1d|4x1w }
      transfer: { type: Insecure, network: 10.7.0.0/24, compression: Zstd }
      removalPolicy: Keep

- name: a job to a node with a hyphen
  manifest:
    kind: ReplicationJob
    metadata: { name: a.b-c }
    spec:
      guestName: a
      targetNodeName: b-c

- name: a job of a guest with a hyphen
  manifest:
    kind: ReplicationJob
    metadata: { name: a-b.c }
    spec:
      guestName: a-b
      targetNodeName: c

- name: a job to a node with its full host name
  manifest:
    kind: ReplicationJob
    metadata: { name: web1.n2.example }
    spec:
      guestName: web1
      targetNodeName: n2.example

- name: a schedule of all that there can be
  manifest:
    kind: ReplicationJob
    metadata: { name: web1.n2 }
    spec:
      guestName: web1
      targetNodeName: n2
      schedule: "mon..fri *-*-* 0,8..23:00/15:00 UTC"

- name: a schedule with whole and capital words
  manifest:
    kind: ReplicationJob
    metadata: { name: web1.n2 }
    spec:
      guestName: web1
      targetNodeName: n2
      schedule: "Monday..Wednesday,sat *-*-1..7 3:00 utc"

- name: the time zone America/Argentina/Buenos_Aires
  manifest:
    kind: ReplicationJob
    metadata: { name: web1.n2 }
    spec:
      guestName: web1
      targetNodeName: n2
      timeZone: America/Argentina/Buenos_Aires

- name: the time zone Etc/GMT+5
  manifest:
    kind: ReplicationJob
    metadata: { name: web1.n2 }
    spec:
      guestName: web1
      targetNodeName: n2
      timeZone: Etc/GMT+5

- name: the time zone GMT
  manifest:
    kind: ReplicationJob
    metadata: { name: web1.n2 }
    spec:
      guestName: web1
      targetNodeName: n2
      timeZone: GMT

- name: a migration with its own network
  manifest:
    kind: Migration
    metadata: { name: move-web1 }
    spec: { guestName: web1, targetNodeName: n2, mode: Live, onLiveUnavailable: Relocate, type: Secure, network: 10.7.0.0/24 }

- name: a failover by hand with consent to lose an hour
  manifest:
    kind: Migration
    metadata: { name: move-web1 }
    spec:
      guestName: web1
      targetNodeName: n2
      force: { acceptDataAgeSeconds: 3600 }

- name: one storage in place of another that nobody uses, beside one that is in use
  before:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
      storages:
        - { name: tank, type: ZFS, dataset: tank/guests }
        - { name: scratch, type: Directory, path: /srv/scratch }
    status:
      storages:
        - { name: tank, type: ZFS, place: tank/guests, guestNames: [web1] }
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
      storages:
        - { name: tank, type: ZFS, dataset: tank/guests, nodeNames: [n1, n2] }
        - { name: other, type: Directory, path: /srv/other }

- name: another change of a cluster that lacks a storage in use
  before:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
    status:
      storages:
        - { name: tank, type: ZFS, place: tank/guests, guestNames: [web1] }
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      tokenMilliseconds: 4000
      links:
        - { network: 10.6.0.0/24 }

- name: a volume that comes back as it was, and another one
  before:
    kind: Guest
    metadata: { name: web1 }
    spec:
      service: { unit: web1.service }
    status:
      volumes:
        - { name: root, storageName: tank, size: 1Gi }
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      service: { unit: web1.service }
      volumes:
        - { name: root, storageName: tank, size: 1Gi }
        - { name: data, storageName: scratch, size: 1Mi }

- name: the 32nd volume of a guest, and an earlier one
  before:
    kind: Guest
    metadata: { name: web1 }
    spec:
      service: { unit: web1.service }
    status:
      volumes:
        - { name: v1 }
        - { name: v2 }
        - { name: v3 }
        - { name: v4 }
        - { name: v5 }
        - { name: v6 }
        - { name: v7 }
        - { name: v8 }
        - { name: v9 }
        - { name: v10 }
        - { name: v11 }
        - { name: v12 }
        - { name: v13 }
        - { name: v14 }
        - { name: v15 }
        - { name: v16 }
        - { name: v17 }
        - { name: v18 }
        - { name: v19 }
        - { name: v20 }
        - { name: v21 }
        - { name: v22 }
        - { name: v23 }
        - { name: v24 }
        - { name: v25 }
        - { name: v26 }
        - { name: v27 }
        - { name: v28 }
        - { name: v29 }
        - { name: v30 }
        - { name: v31 }
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      service: { unit: web1.service }
      volumes:
        - { name: v1, storageName: tank, size: 1Gi }
        - { name: v32, storageName: tank, size: 1Gi }

- name: a ReplicationPolicy for all guests
  manifest:
    kind: ReplicationPolicy
    metadata: { name: a-policy-with-a-name-of-exactly-sixty-three-characters-which-is }
    spec: { guestSelector: {} }

- name: a ReplicationPolicy with every operator, and labels with prefixes and empty values
  manifest:
    kind: ReplicationPolicy
    metadata: { name: gold.v2 }
    spec:
      guestSelector:
        matchLabels: { app.kubernetes.io/part-of: Shop_2, quiet: "" }
        matchExpressions:
          - { key: tier, operator: In, values: [gold, "1", ""] }
          - { key: example.org/tier, operator: NotIn, values: [scratch] }
          - { key: tier, operator: Exists }
          - { key: ha, operator: DoesNotExist, values: [] }
      targets: { count: 8, topologyKey: topology.kubernetes.io/zone, nodeSelector: { matchLabels: { disk: big } } }

- name: an HAPolicy for guests that are to be stopped
  manifest:
    kind: HAPolicy
    metadata: { name: default }
    spec: { guestSelector: { matchLabels: { tier: batch } }, state: Stopped, maxRestarts: 0 }

- name: a node whose wish for an id is taken out
  before:
    kind: ClusterNode
    metadata: { name: n1 }
    spec: { nodeId: 1 }
    status: { nodeId: 1 }
  manifest:
    kind: ClusterNode
    metadata: { name: n1 }
    spec: {}

- name: the id that a node has, written down later
  before:
    kind: ClusterNode
    metadata: { name: n1 }
    spec: {}
    status: { nodeId: 3 }
  manifest:
    kind: ClusterNode
    metadata: { name: n1 }
    spec: { nodeId: 3 }

- name: another wish for an id before the node has one
  before:
    kind: ClusterNode
    metadata: { name: n1 }
    spec: { nodeId: 1 }
  manifest:
    kind: ClusterNode
    metadata: { name: n1 }
    spec: { nodeId: 2 }

- name: another change of a node whose wish for an id does not hold
  before:
    kind: ClusterNode
    metadata: { name: n1 }
    spec: { nodeId: 9 }
    status: { nodeId: 1 }
  manifest:
    kind: ClusterNode
    metadata: { name: n1 }
    spec: { nodeId: 9, availability: Maintenance }

- name: a machine with limits, hot-plug and a migration policy
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      migrationPolicy: LiveOnly
      resources: { cpuWeight: 50 }
      volumes: [{ name: root, storageName: tank, size: 1Gi, limits: { readBandwidth: 50M, iops: 500 } }]
      machine: { hotPlug: Enabled, networks: [{ name: lan, bridge: br0, limits: { bandwidth: 10M } }] }

- name: a move of a volume, beside one that has no disk yet
  before:
    kind: Guest
    metadata: { name: web1 }
    spec:
      service: { unit: web1.service }
      volumes:
        - { name: root, storageName: tank, size: 1Gi }
        - { name: data, storageName: tank, size: 1Gi }
    status:
      volumes: [{ name: root, storageName: tank, size: 1Gi }]
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      service: { unit: web1.service }
      volumes:
        - { name: root, storageName: pool, size: 1Gi }
        - { name: data, storageName: tank, size: 1Gi }

- name: the cancellation of a move
  before:
    kind: Guest
    metadata: { name: web1 }
    spec:
      service: { unit: web1.service }
      volumes:
        - { name: root, storageName: pool, size: 1Gi }
    status:
      volumes: [{ name: root, storageName: tank, size: 1Gi }]
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      service: { unit: web1.service }
      volumes:
        - { name: root, storageName: tank, size: 1Gi }
