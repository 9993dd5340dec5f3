# Manifests that the API server refuses, and all that kubectl then says. "before" is the object that exists and is changed.
# The test fills in apiVersion and namespace.

- name: a cluster without links
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links: []
  error: |-
    The Cluster "lab" is invalid: spec.links: Invalid value: 0: spec.links in body should have at least 1 items

- name: a cluster without a spec
  manifest:
    kind: Cluster
    metadata: { name: lab }
  error: |-
    The Cluster "lab" is invalid:
    * spec: Required value
    * <nil>: Invalid value: null: some validation rules were not checked because the object was invalid; correct the existing errors to complete validation

- name: a cluster whose name is too long for corosync
  manifest:
    kind: Cluster
    metadata: { name: a-long-cluster-name }
    spec:
      links:
        - { network: 10.6.0.0/24 }
  error: |-
    The Cluster "a-long-cluster-name" is invalid: spec.clusterName: Required value: metadata.name "a-long-cluster-name" is longer than the 15 characters that the name of a corosync cluster may have; set spec.clusterName to a shorter name

- name: a cluster whose name has a dot
  manifest:
    kind: Cluster
    metadata: { name: lab.example }
    spec:
      links:
        - { network: 10.6.0.0/24 }
  error: |-
    The Cluster "lab.example" is invalid: spec.clusterName: Required value: metadata.name "lab.example" has a dot, which the name of a corosync cluster cannot have; set spec.clusterName

- name: a corosync name with an underscore
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
      clusterName: my+lab
  error: |-
    The Cluster "lab" is invalid: spec.clusterName: Invalid value: "my+lab": not a name for a cluster; use 1 to 15 letters, digits, hyphens and underscores, beginning and ending with a letter or digit

- name: a corosync name of 16 characters
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
      clusterName: abcdefghijklmnop
  error: |-
    The Cluster "lab" is invalid:
    * spec.clusterName: Too long: may not be more than 15 bytes
    * <nil>: Invalid value: null: some validation rules were not checked because the object was invalid; correct the existing errors to complete validation

- name: another name for a cluster that exists
  before:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
      clusterName: old
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
      clusterName: new
  error: |-
    The Cluster "lab" is invalid: spec.clusterName: Forbidden: the cluster was created as "old" and its name cannot change; set it back, or make a new Cluster in another namespace

- name: nine links
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.0.0.0/24 }
        - { network: 10.1.0.0/24 }
        - { network: 10.2.0.0/24 }
        - { network: 10.3.0.0/24 }
        - { network: 10.4.0.0/24 }
        - { network: 10.5.0.0/24 }
        - { network: 10.6.0.0/24 }
        - { network: 10.7.0.0/24 }
        - { network: 10.8.0.0/24 }
  error: |-
    The Cluster "lab" is invalid:
    * spec.links: Too many: 9: must have at most 8 items
    * <nil>: Invalid value: null: some validation rules were not checked because the object was invalid; correct the existing errors to complete validation

- name: a link without a prefix length
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0 }
  error: |-
    The Cluster "lab" is invalid: spec.links[0].network: Invalid value: "10.6.0.0": not a network; write it as address and prefix length, such as 10.6.0.0/24 or fd00:6::/64

- name: a link with the address of a host
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.1/24 }
  error: |-
    The Cluster "lab" is invalid: spec.links[0].network: Invalid value: "10.6.0.1/24": this is the address of a host with its prefix length; write the network, with the bits after the prefix zero

- name: links that may all be down at once
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24, optional: true }
        - { network: 10.6.1.0/24, optional: true }
  error: |-
    The Cluster "lab" is invalid: spec.links: Invalid value: every link is optional, so all may be down at once; leave one that is not

- name: two links whose networks overlap
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/16 }
        - { network: 10.6.1.0/24 }
  error: |-
    The Cluster "lab" is invalid: spec.links: Invalid value: two links have networks that overlap, so an address would belong to both; give each link its own network

- name: numbers for some links only
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { number: 0, network: 10.6.0.0/24 }
        - { network: 10.6.1.0/24 }
  error: |-
    The Cluster "lab" is invalid: spec.links: Invalid value: some links have a number and some have none; give every link a number (0 to 7) or none, then the order counts

- name: two links of one number
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { number: 1, network: 10.6.0.0/24 }
        - { number: 1, network: 10.6.1.0/24 }
  error: |-
    The Cluster "lab" is invalid: spec.links: Invalid value: two links have the same number; give each its own (0 to 7)

- name: a link number that corosync does not have
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { number: 8, network: 10.6.0.0/24 }
  error: |-
    The Cluster "lab" is invalid: spec.links[0].number: Invalid value: 8: spec.links[0].number in body should be less than or equal to 7

- name: a link priority that corosync does not have
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { priority: 256, network: 10.6.0.0/24 }
  error: |-
    The Cluster "lab" is invalid: spec.links[0].priority: Invalid value: 256: spec.links[0].priority in body should be less than or equal to 255

- name: both links moved at once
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
        - { network: 10.7.0.0/24 }
        - { network: 10.7.1.0/24 }
  error: |-
    The Cluster "lab" is invalid: spec.links: Forbidden: more than one link changes its network or goes away at once, which would cut the cluster; change one, wait for ConfigInSync=True, then the next (links without a number are told apart by their place)

- name: a cluster without encryption
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
      crypto: { cipher: None }
  error: |-
    The Cluster "lab" is invalid:
    * spec.crypto.cipher: Unsupported value: "None": supported values: "AES256", "AES192", "AES128"
    * <nil>: Invalid value: null: some validation rules were not checked because the object was invalid; correct the existing errors to complete validation

- name: a token that is too short
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
      tokenMilliseconds: 999
  error: |-
    The Cluster "lab" is invalid: spec.tokenMilliseconds: Invalid value: 999: spec.tokenMilliseconds in body should be greater than or equal to 1000

- name: a watchdog that resets a busy host for nothing
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
      ha: { watchdogTimeoutSeconds: 4 }
  error: |-
    The Cluster "lab" is invalid: spec.ha.watchdogTimeoutSeconds: Invalid value: 4: spec.ha.watchdogTimeoutSeconds in body should be greater than or equal to 5

- name: a token with a unit
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
      tokenMilliseconds: 3s
  error: |-
    The Cluster "lab" is invalid:
    * spec.tokenMilliseconds: Invalid value: "string": spec.tokenMilliseconds in body must be of type integer: "string"
    * <nil>: Invalid value: null: some validation rules were not checked because the object was invalid; correct the existing errors to complete validation

- name: a QDevice without a host
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
      qdevice: {}
  error: |-
    The Cluster "lab" is invalid: spec.qdevice.host: Required value: where is the outside vote to come from? Set managed: true to have corosync-qnetd run in Kubernetes, or host to use one of yours

- name: a QDevice of which nothing says that it is the right one
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
      qdevice: { host: qnetd.example }
  error: |-
    The Cluster "lab" is invalid: spec.qdevice.certificateAuthority: Required value: the hosts must know the qnetd server; copy /etc/corosync/qnetd/nssdb/qnetd-cacert.crt from it into certificateAuthority

- name: a managed QDevice with somebody else's certificate
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
      qdevice:
        managed: true
        certificateAuthority: &authority |-
          -----BEGIN CERTIFICATE-----
          MIIB
          -----END CERTIFICATE-----
  error: |-
    The Cluster "lab" is invalid: spec.qdevice.certificateAuthority: Forbidden: with managed: true the certificates are made by Quorate; remove certificateAuthority

- name: a QDevice with the path of a certificate
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
      qdevice: { host: qnetd.example, certificateAuthority: /etc/corosync/qnetd/nssdb/qnetd-cacert.crt }
  error: |-
    The Cluster "lab" is invalid: spec.qdevice.certificateAuthority: Invalid value: "/etc/corosync/qnetd/nssdb/qnetd-cacert.crt": no certificate in PEM; copy the whole file, from -----BEGIN CERTIFICATE----- to -----END CERTIFICATE-----

- name: a QDevice host with its port
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
      qdevice: { host: "qnetd.example:5403", certificateAuthority: *authority }
  error: |-
    The Cluster "lab" is invalid: spec.qdevice.host: Invalid value: "qnetd.example:5403": neither an IP address nor a host name; the port goes into spec.qdevice.port

- name: an unknown QDevice algorithm
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
      qdevice: { host: 10.6.0.9, certificateAuthority: *authority, algorithm: ffsplit }
  error: |-
    The Cluster "lab" is invalid:
    * spec.qdevice.algorithm: Unsupported value: "ffsplit": supported values: "FFSplit", "LMS"
    * <nil>: Invalid value: null: some validation rules were not checked because the object was invalid; correct the existing errors to complete validation

- name: an unknown tie breaker
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
      qdevice: { host: 10.6.0.9, certificateAuthority: *authority, tieBreaker: n1 }
  error: |-
    The Cluster "lab" is invalid: spec.qdevice.tieBreaker: Invalid value: "n1": not a tie breaker; use Lowest, Highest or a node id such as "3"

- name: a tie breaker that has no effect
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
      qdevice: { host: 10.6.0.9, certificateAuthority: *authority, algorithm: LMS, tieBreaker: Highest }
  error: |-
    The Cluster "lab" is invalid: spec.qdevice.tieBreaker: Forbidden: a tie breaker other than Lowest has an effect with the algorithm FFSplit only; remove it, or set algorithm FFSplit

- name: a quorum override without a reason and an end
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
      quorumOverride: { expectedVotes: 1 }
  error: |-
    The Cluster "lab" is invalid:
    * spec.quorumOverride.reason: Required value
    * spec.quorumOverride.expirationTime: Required value
    * <nil>: Invalid value: null: some validation rules were not checked because the object was invalid; correct the existing errors to complete validation

- name: a quorum override that ends at no time
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
      quorumOverride: { expectedVotes: 1, reason: n2 and n3 burnt, expirationTime: tomorrow }
  error: |-
    The Cluster "lab" is invalid:
    * spec.quorumOverride.expirationTime: Invalid value: "tomorrow": spec.quorumOverride.expirationTime in body must be of type date-time: "tomorrow"
    * <nil>: Invalid value: null: some validation rules were not checked because the object was invalid; correct the existing errors to complete validation

- name: another change while a quorum override is set
  before:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
      quorumOverride: { expectedVotes: 1, reason: n2 and n3 burnt, expirationTime: "2030-01-01T00:00:00Z" }
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
      tokenMilliseconds: 5000
      quorumOverride: { expectedVotes: 1, reason: n2 and n3 burnt, expirationTime: "2030-01-01T00:00:00Z" }
  error: |-
    The Cluster "lab" is invalid: spec.quorumOverride: Forbidden: while a quorum override is set ("n2 and n3 burnt") nothing else of the cluster may change; remove spec.quorumOverride, wait for Quorate=True, then make the other change

- name: a ZFS storage without a dataset
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
      storages:
        - { name: tank, type: ZFS }
  error: |-
    The Cluster "lab" is invalid: spec.storages[0].dataset: Invalid value: storage "tank" of type ZFS needs a dataset, such as tank/guests

- name: a ZFS storage with a path
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
      storages:
        - { name: tank, type: ZFS, dataset: tank/guests, path: /tank }
  error: |-
    The Cluster "lab" is invalid: spec.storages[0].path: Invalid value: storage "tank" of type ZFS has no path; give the dataset only

- name: a dataset that begins with a slash
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
      storages:
        - { name: tank, type: ZFS, dataset: /tank/guests }
  error: |-
    The Cluster "lab" is invalid: spec.storages[0].dataset: Invalid value: "/tank/guests": not a ZFS dataset; write pool/name without a leading slash, such as tank/guests

- name: a dataset that climbs out
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
      storages:
        - { name: tank, type: ZFS, dataset: tank/../other }
  error: |-
    The Cluster "lab" is invalid: spec.storages[0].dataset: Invalid value: "tank/../other": not a ZFS dataset; write pool/name without a leading slash, such as tank/guests

- name: a btrfs storage without a path
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
      storages:
        - { name: pool, type: Btrfs }
  error: |-
    The Cluster "lab" is invalid: spec.storages[0].path: Invalid value: storage "pool" of type Btrfs needs a path, such as /srv/guests

- name: a path that climbs out
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
      storages:
        - { name: pool, type: Btrfs, path: /srv/../etc }
  error: |-
    The Cluster "lab" is invalid: spec.storages[0].path: Invalid value: "/srv/../etc": not a path for a storage; write an absolute path of letters, digits and ._@:- without .. or a slash at the end

- name: a relative path
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
      storages:
        - { name: pool, type: Directory, path: srv/guests }
  error: |-
    The Cluster "lab" is invalid: spec.storages[0].path: Invalid value: "srv/guests": not a path for a storage; write an absolute path of letters, digits and ._@:- without .. or a slash at the end

- name: a shared ZFS storage
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
      storages:
        - { name: tank, type: ZFS, dataset: tank/guests, shared: true }
  error: |-
    The Cluster "lab" is invalid: spec.storages[0].shared: Forbidden: storage "tank" is of type ZFS; only type Directory can be shared between nodes

- name: an unknown type of storage
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
      storages:
        - { name: nfs, type: NFS, path: /srv/nfs }
  error: |-
    The Cluster "lab" is invalid:
    * spec.storages[0].type: Unsupported value: "NFS": supported values: "ZFS", "Btrfs", "Directory"
    * <nil>: Invalid value: null: some validation rules were not checked because the object was invalid; correct the existing errors to complete validation

- name: two storages of one name
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
      storages:
        - { name: tank, type: ZFS, dataset: tank/a }
        - { name: tank, type: ZFS, dataset: tank/b }
  error: |-
    The Cluster "lab" is invalid: spec.storages[1]: Duplicate value: {"name":"tank"}

- name: another dataset for a storage that exists
  before:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
      storages:
        - { name: tank, type: ZFS, dataset: tank/a }
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
      storages:
        - { name: tank, type: ZFS, dataset: tank/b }
  error: |-
    The Cluster "lab" is invalid: spec.storages[0]: Forbidden: type, dataset, path and shared of storage "tank" cannot change, because volumes are found by them; add a storage with another name, or remove this one first

- name: an empty range of guest ids
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
      guestIds: { lower: 200, upper: 200 }
  error: |-
    The Cluster "lab" is invalid: spec.guestIds: Invalid value: the range is empty; lower belongs to the range, upper does not, so upper must be larger

- name: a migration network that is an address
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
      migration: { network: 10.7.0.1 }
  error: |-
    The Cluster "lab" is invalid: spec.migration.network: Invalid value: "10.7.0.1": not a network; write it as address and prefix length, such as 10.7.0.0/24

- name: a shutdown policy in lower case
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
      ha: { shutdownPolicy: freeze }
  error: |-
    The Cluster "lab" is invalid:
    * spec.ha.shutdownPolicy: Unsupported value: "freeze": supported values: "Conditional", "Freeze", "Failover", "Migrate"
    * <nil>: Invalid value: null: some validation rules were not checked because the object was invalid; correct the existing errors to complete validation

- name: no workers
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
      ha: { maxWorkers: 0 }
  error: |-
    The Cluster "lab" is invalid: spec.ha.maxWorkers: Invalid value: 0: spec.ha.maxWorkers in body should be greater than or equal to 1

- name: rebalancing without a load to compare
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
      ha:
        scheduler:
          autoRebalance: {}
  error: |-
    The Cluster "lab" is invalid: spec.ha.scheduler.autoRebalance: Forbidden: automatic rebalancing needs a load to compare; set spec.ha.scheduler.mode to Static or Dynamic, or remove autoRebalance

- name: a field that does not exist
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
      storage: []
  error: |-
    Error from server (BadRequest): Cluster in version "v1alpha1" cannot be handled as a Cluster: strict decoding error: unknown field "spec.storage"

- name: the first of two links without numbers removed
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
        - { network: 10.6.1.0/24 }
  error: |-
    The Cluster "lab" is invalid: spec.links: Forbidden: more than one link changes its network or goes away at once, which would cut the cluster; change one, wait for ConfigInSync=True, then the next (links without a number are told apart by their place)

- name: both links swapped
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
        - { number: 0, network: 10.6.1.0/24 }
        - { number: 1, network: 10.6.0.0/24 }
  error: |-
    The Cluster "lab" is invalid: spec.links: Forbidden: more than one link changes its network or goes away at once, which would cut the cluster; change one, wait for ConfigInSync=True, then the next (links without a number are told apart by their place)

- name: a link for every network there is
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: "0.0.0.0/0" }
  error: |-
    The Cluster "lab" is invalid: spec.links[0].network: Invalid value: "0.0.0.0/0": no network that hosts can share; write one with a prefix length from 8 to 31, or for IPv6 from 8 to 127

- name: a link on the loopback interface
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: "127.0.0.0/8" }
  error: |-
    The Cluster "lab" is invalid: spec.links[0].network: Invalid value: "127.0.0.0/8": hosts do not reach each other by addresses in here (loopback, link-local, multicast or reserved); write the network that they share, such as 10.6.0.0/24 or fd00:6::/64

- name: a part of the loopback network
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: "127.1.0.0/16" }
  error: |-
    The Cluster "lab" is invalid: spec.links[0].network: Invalid value: "127.1.0.0/16": hosts do not reach each other by addresses in here (loopback, link-local, multicast or reserved); write the network that they share, such as 10.6.0.0/24 or fd00:6::/64

- name: a link of multicast addresses
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: "224.0.0.0/8" }
  error: |-
    The Cluster "lab" is invalid: spec.links[0].network: Invalid value: "224.0.0.0/8": hosts do not reach each other by addresses in here (loopback, link-local, multicast or reserved); write the network that they share, such as 10.6.0.0/24 or fd00:6::/64

- name: half of all networks
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: "128.0.0.0/1" }
  error: |-
    The Cluster "lab" is invalid: spec.links[0].network: Invalid value: "128.0.0.0/1": no network that hosts can share; write one with a prefix length from 8 to 31, or for IPv6 from 8 to 127

- name: a link of reserved addresses
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: "240.0.0.0/8" }
  error: |-
    The Cluster "lab" is invalid: spec.links[0].network: Invalid value: "240.0.0.0/8": hosts do not reach each other by addresses in here (loopback, link-local, multicast or reserved); write the network that they share, such as 10.6.0.0/24 or fd00:6::/64

- name: a link-local network of IP version 6
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: "fe80::/10" }
  error: |-
    The Cluster "lab" is invalid: spec.links[0].network: Invalid value: "fe80::/10": hosts do not reach each other by addresses in here (loopback, link-local, multicast or reserved); write the network that they share, such as 10.6.0.0/24 or fd00:6::/64

- name: a multicast network of IP version 6
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: "ff05::/16" }
  error: |-
    The Cluster "lab" is invalid: spec.links[0].network: Invalid value: "ff05::/16": hosts do not reach each other by addresses in here (loopback, link-local, multicast or reserved); write the network that they share, such as 10.6.0.0/24 or fd00:6::/64

- name: a link with room for one host
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: "10.6.0.5/32" }
  error: |-
    The Cluster "lab" is invalid: spec.links[0].network: Invalid value: "10.6.0.5/32": no network that hosts can share; write one with a prefix length from 8 to 31, or for IPv6 from 8 to 127

- name: a migration network with the address of a host
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
      migration: { network: 10.7.0.5/24 }
  error: |-
    The Cluster "lab" is invalid: spec.migration.network: Invalid value: "10.7.0.5/24": this is the address of a host with its prefix length; write the network, with the bits after the prefix zero

- name: a migration network on the loopback interface
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
      migration: { network: "::1/128" }
  error: |-
    The Cluster "lab" is invalid: spec.migration.network: Invalid value: "::1/128": no network that hosts can share; write one with a prefix length from 8 to 31, or for IPv6 from 8 to 127

- name: a QDevice host with too large numbers
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
      qdevice: { host: 999.999.1.1, certificateAuthority: *authority }
  error: |-
    The Cluster "lab" is invalid: spec.qdevice.host: Invalid value: "999.999.1.1": is not a valid IP address; write four numbers from 0 to 255

- name: a QDevice on the node itself
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
      qdevice: { host: localhost, certificateAuthority: *authority }
  error: |-
    The Cluster "lab" is invalid: spec.qdevice.host: Invalid value: "localhost": on every host this is the host itself; write the name or address of the qnetd server

- name: a QDevice at a loopback address
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
      qdevice: { host: 127.0.0.1, certificateAuthority: *authority }
  error: |-
    The Cluster "lab" is invalid: spec.qdevice.host: Invalid value: "127.0.0.1": no other host reaches this address (loopback, link-local, multicast or reserved); write the one that the nodes use

- name: a QDevice by a longer name of the node itself
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
      qdevice: { host: localhost.localdomain, certificateAuthority: *authority }
  error: |-
    The Cluster "lab" is invalid: spec.qdevice.host: Invalid value: "localhost.localdomain": on every host this is the host itself; write the name or address of the qnetd server

- name: a tie breaker that is no node id
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
      qdevice: { host: qnetd.example, certificateAuthority: *authority, algorithm: FFSplit, tieBreaker: "9999999999" }
  error: |-
    The Cluster "lab" is invalid: spec.qdevice.tieBreaker: Invalid value: "9999999999": larger than any node id; use Lowest, Highest or the id that kubectl get clusternodes shows

- name: a tie breaker just above the largest node id
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
      qdevice: { host: qnetd.example, certificateAuthority: *authority, algorithm: FFSplit, tieBreaker: "10000" }
  error: |-
    The Cluster "lab" is invalid: spec.qdevice.tieBreaker: Invalid value: "10000": larger than any node id; use Lowest, Highest or the id that kubectl get clusternodes shows

- name: a quorum override for a blank reason
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
      quorumOverride: { expectedVotes: 1, reason: " ", expirationTime: "2030-01-01T00:00:00Z" }
  error: |-
    The Cluster "lab" is invalid: spec.quorumOverride.reason: Invalid value: " ": says nothing; write why the missing nodes are known to be off, for those who look later

- name: two storages of one dataset
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
      storages:
        - { name: tank, type: ZFS, dataset: tank/guests }
        - { name: fast, type: ZFS, dataset: tank/guests }
  error: |-
    The Cluster "lab" is invalid: spec.storages: Invalid value: two storages have one dataset, or one lies inside that of the other, so volumes would be mixed up; give each its own, such as tank/guests and tank/scratch

- name: a dataset inside that of another storage
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
      storages:
        - { name: fast, type: ZFS, dataset: tank/guests/fast }
        - { name: tank, type: ZFS, dataset: tank/guests }
  error: |-
    The Cluster "lab" is invalid: spec.storages: Invalid value: two storages have one dataset, or one lies inside that of the other, so volumes would be mixed up; give each its own, such as tank/guests and tank/scratch

- name: two storages of one path
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
      storages:
        - { name: a, type: Directory, path: /srv/a }
        - { name: b, type: Btrfs, path: /srv/a }
  error: |-
    The Cluster "lab" is invalid: spec.storages: Invalid value: two storages have one path, or one lies inside that of the other, so volumes would be mixed up; give each its own, such as /srv/guests and /srv/scratch

- name: a path inside that of another storage
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
      storages:
        - { name: a, type: Directory, path: /srv }
        - { name: b, type: Directory, path: /srv/b }
  error: |-
    The Cluster "lab" is invalid: spec.storages: Invalid value: two storages have one path, or one lies inside that of the other, so volumes would be mixed up; give each its own, such as /srv/guests and /srv/scratch

- name: a storage in /etc
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
      storages:
        - { name: a, type: Directory, path: /etc }
  error: |-
    The Cluster "lab" is invalid: spec.storages[0].path: Forbidden: "/etc" belongs to the system of the host, or does not outlast a reboot; use a directory of its own, such as /srv/guests

- name: a storage in /dev/shm
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
      storages:
        - { name: a, type: Directory, path: /dev/shm }
  error: |-
    The Cluster "lab" is invalid: spec.storages[0].path: Forbidden: "/dev/shm" belongs to the system of the host, or does not outlast a reboot; use a directory of its own, such as /srv/guests

- name: a storage in /tmp
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
      storages:
        - { name: a, type: Directory, path: /tmp }
  error: |-
    The Cluster "lab" is invalid: spec.storages[0].path: Forbidden: "/tmp" belongs to the system of the host, or does not outlast a reboot; use a directory of its own, such as /srv/guests

- name: a storage in /var/lib
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
      storages:
        - { name: a, type: Directory, path: /var/lib }
  error: |-
    The Cluster "lab" is invalid: spec.storages[0].path: Forbidden: "/var/lib" belongs to the system of the host, or does not outlast a reboot; use a directory of its own, such as /srv/guests

- name: a storage in /var/lib/quorate
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
      storages:
        - { name: a, type: Directory, path: /var/lib/quorate }
  error: |-
    The Cluster "lab" is invalid: spec.storages[0].path: Forbidden: "/var/lib/quorate" belongs to the system of the host, or does not outlast a reboot; use a directory of its own, such as /srv/guests

- name: a dataset in the pool mirror
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
      storages:
        - { name: a, type: ZFS, dataset: mirror }
  error: |-
    The Cluster "lab" is invalid: spec.storages[0].dataset: Invalid value: "mirror": no pool can be named "mirror", because ZFS keeps that word for itself; write the name that zpool list shows

- name: a dataset in the pool raidz2/guests
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
      storages:
        - { name: a, type: ZFS, dataset: raidz2/guests }
  error: |-
    The Cluster "lab" is invalid: spec.storages[0].dataset: Invalid value: "raidz2/guests": no pool can be named "raidz2", because ZFS keeps that word for itself; write the name that zpool list shows

- name: a dataset in the pool log/guests
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
      storages:
        - { name: a, type: ZFS, dataset: log/guests }
  error: |-
    The Cluster "lab" is invalid: spec.storages[0].dataset: Invalid value: "log/guests": no pool can be named "log", because ZFS keeps that word for itself; write the name that zpool list shows

- name: a storage on no node
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
      storages:
        - { name: a, type: ZFS, dataset: tank, nodeNames: [] }
  error: |-
    The Cluster "lab" is invalid: spec.storages[0].nodeNames: Invalid value: 0: spec.storages[0].nodeNames in body should have at least 1 items

- name: a storage on a node with a space in its name
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
      storages:
        - { name: a, type: ZFS, dataset: tank, nodeNames: ["n 1"] }
  error: |-
    The Cluster "lab" is invalid: spec.storages[0].nodeNames[0]: Invalid value: "n 1": not the name of a ClusterNode; write it as kubectl get clusternodes shows it, such as n1

- name: a storage on a node in capitals
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
      storages:
        - { name: a, type: ZFS, dataset: tank, nodeNames: [N1] }
  error: |-
    The Cluster "lab" is invalid: spec.storages[0].nodeNames[0]: Invalid value: "N1": not the name of a ClusterNode; write it as kubectl get clusternodes shows it, such as n1

- name: a node whose name is too long for a host
  manifest:
    kind: ClusterNode
    metadata: { name: nnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnn }
    spec: {}
  error: |-
    The ClusterNode "nnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnn" is invalid: metadata.name: Invalid value: too long for the name of a host, which has at most 63 characters

- name: a node id of nothing
  manifest:
    kind: ClusterNode
    metadata: { name: n1 }
    spec: { nodeId: 0 }
  error: |-
    The ClusterNode "n1" is invalid: spec.nodeId: Invalid value: 0: spec.nodeId in body should be greater than or equal to 1

- name: another id for a node that has one
  before:
    kind: ClusterNode
    metadata: { name: n1 }
    spec: { nodeId: 1 }
    status: { nodeId: 1 }
  manifest:
    kind: ClusterNode
    metadata: { name: n1 }
    spec: { nodeId: 2 }
  error: |-
    The ClusterNode "n1" is invalid: spec.nodeId: Forbidden: the node has an id already and keeps it, because corosync knows it by that; take spec.nodeId out, or write what status.nodeId says

- name: a wish for an id after the node got another one
  before:
    kind: ClusterNode
    metadata: { name: n1 }
    spec: {}
    status: { nodeId: 3 }
  manifest:
    kind: ClusterNode
    metadata: { name: n1 }
    spec: { nodeId: 2 }
  error: |-
    The ClusterNode "n1" is invalid: spec.nodeId: Forbidden: the node has an id already and keeps it, because corosync knows it by that; take spec.nodeId out, or write what status.nodeId says

- name: a negative number of votes
  manifest:
    kind: ClusterNode
    metadata: { name: n1 }
    spec: { votes: -1 }
  error: |-
    The ClusterNode "n1" is invalid: spec.votes: Invalid value: -1: spec.votes in body should be greater than or equal to 0

- name: an address with a prefix length
  manifest:
    kind: ClusterNode
    metadata: { name: n1 }
    spec:
      links:
        - { number: 0, address: 10.6.0.1/24 }
  error: |-
    The ClusterNode "n1" is invalid: spec.links[0].address: Invalid value: "10.6.0.1/24": neither an IP address nor a host name; write it without prefix length and port

- name: an address that is none
  manifest:
    kind: ClusterNode
    metadata: { name: n1 }
    spec:
      links:
        - { number: 0, address: 10.6.0.256 }
  error: |-
    The ClusterNode "n1" is invalid: spec.links[0].address: Invalid value: "10.6.0.256": is not a valid IP address; write four numbers from 0 to 255

- name: both addresses moved at once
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
        - { number: 0, address: 10.7.0.1 }
        - { number: 1, address: 10.7.1.1 }
  error: |-
    The ClusterNode "n1" is invalid: spec.links: Forbidden: more than one link changes its address at once, which would cut the node off; change one link, wait for ConfigInSync=True of the Cluster, then the next

- name: a watchdog that is no device
  manifest:
    kind: ClusterNode
    metadata: { name: n1 }
    spec:
      watchdog: { device: /etc/shadow }
  error: |-
    The ClusterNode "n1" is invalid: spec.watchdog.device: Invalid value: "/etc/shadow": not a watchdog device; write its path, such as /dev/watchdog0

- name: a watchdog device that climbs out
  manifest:
    kind: ClusterNode
    metadata: { name: n1 }
    spec:
      watchdog: { device: /dev/../etc/shadow }
  error: |-
    The ClusterNode "n1" is invalid: spec.watchdog.device: Invalid value: "/dev/../etc/shadow": not a watchdog device; write its path, such as /dev/watchdog0

- name: a kernel module with its path
  manifest:
    kind: ClusterNode
    metadata: { name: n1 }
    spec:
      watchdog: { module: /lib/modules/iTCO_wdt.ko }
  error: |-
    The ClusterNode "n1" is invalid: spec.watchdog.module: Invalid value: "/lib/modules/iTCO_wdt.ko": not a kernel module; write its name without path and .ko, such as iTCO_wdt

- name: hardware fencing without a device
  manifest:
    kind: ClusterNode
    metadata: { name: n1 }
    spec:
      fencing: { mode: Hardware }
  error: |-
    The ClusterNode "n1" is invalid: spec.fencing.devices: Required value: mode Hardware needs at least one fence device; add it to spec.fencing.devices, or use mode Watchdog

- name: a fence agent that is any program
  manifest:
    kind: ClusterNode
    metadata: { name: n1 }
    spec:
      fencing:
        mode: Both
        devices:
          - { name: bmc, agent: /bin/sh }
  error: |-
    The ClusterNode "n1" is invalid: spec.fencing.devices[0].agent: Invalid value: "/bin/sh": not a fence agent; write the name of the program, such as fence_ipmilan

- name: a password among the parameters of a fence device
  manifest:
    kind: ClusterNode
    metadata: { name: n1 }
    spec:
      fencing:
        mode: Both
        devices:
          - name: bmc
            agent: fence_ipmilan
            parameters: { ip: 10.9.0.1, password: secret }
  error: |-
    The ClusterNode "n1" is invalid: spec.fencing.devices[0].parameters: Forbidden: a password does not belong in an object that many may read; put it into the Secret quorate-fence-devices, under the key <node>.<device>.password

- name: a fence agent that only guesses whether the host is off
  manifest:
    kind: ClusterNode
    metadata: { name: n1 }
    spec:
      fencing:
        mode: Both
        devices:
          - { name: ping, agent: fence_heuristics_ping }
  error: |-
    The ClusterNode "n1" is invalid: spec.fencing.devices[0].agent: Invalid value: "fence_heuristics_ping": this fence agent does not switch the host off, so it proves nothing about its guests; use that of the host's management controller or power switch

- name: a fence device for which a missing plug counts as off
  manifest:
    kind: ClusterNode
    metadata: { name: n1 }
    spec:
      fencing:
        mode: Both
        devices:
          - name: pdu
            agent: fence_apc
            parameters: { plug: "7", missing_as_off: "1" }
  error: |-
    The ClusterNode "n1" is invalid: spec.fencing.devices[0].parameters: Forbidden: missing_as_off cannot be set: Quorate chooses the action, a missing plug must not count as off, and fence agents run no other programs and write no passwords into logs; remove it

- name: a parameter that would be two for the fence agent
  manifest:
    kind: ClusterNode
    metadata: { name: n1 }
    spec:
      fencing:
        mode: Both
        devices:
          - name: pdu
            agent: fence_apc
            parameters: { plug: "7\naction=on" }
  error: |-
    The ClusterNode "n1" is invalid: spec.fencing.devices[0].parameters: Invalid value: a value has a line break or another character that fence agents cannot read; write it on one line, in ASCII

- name: a fence action chosen by hand
  manifest:
    kind: ClusterNode
    metadata: { name: n1 }
    spec:
      fencing:
        mode: Both
        devices:
          - name: bmc
            agent: fence_ipmilan
            parameters: { action: "on" }
  error: |-
    The ClusterNode "n1" is invalid: spec.fencing.devices[0].parameters: Forbidden: action cannot be set: Quorate chooses the action, a missing plug must not count as off, and fence agents run no other programs and write no passwords into logs; remove it

- name: a parameter with dashes in front
  manifest:
    kind: ClusterNode
    metadata: { name: n1 }
    spec:
      fencing:
        mode: Both
        devices:
          - name: bmc
            agent: fence_ipmilan
            parameters: { --ip: 10.9.0.1 }
  error: |-
    The ClusterNode "n1" is invalid: spec.fencing.devices[0].parameters: Invalid value: not a parameter of a fence agent; use the long names of its manual page without dashes in front

- name: recovery after a failed fence without a watchdog
  manifest:
    kind: ClusterNode
    metadata: { name: n1 }
    spec:
      fencing:
        mode: Hardware
        afterFailure: Recover
        devices:
          - { name: bmc, agent: fence_ipmilan }
  error: |-
    The ClusterNode "n1" is invalid: spec.fencing.afterFailure: Forbidden: recovering after a failed fence would start guests of a node that may still run them; use mode Both, whose watchdog proves it off, or afterFailure None

- name: detaching the wrong node
  manifest:
    kind: ClusterNode
    metadata: { name: n1 }
    spec:
      detach: { confirm: n2 }
  error: |-
    The ClusterNode "n1" is invalid: spec.detach.confirm: Invalid value: detaching separates the host from the cluster and wipes its cluster files; to confirm, write the name of this node, "n1", not "n2"

- name: a detached node taken back
  before:
    kind: ClusterNode
    metadata: { name: n1 }
    spec:
      detach: { confirm: n1 }
  manifest:
    kind: ClusterNode
    metadata: { name: n1 }
    spec: {}
  error: |-
    The ClusterNode "n1" is invalid: spec.detach: Forbidden: detach cannot be undone; delete the ClusterNode and apply it again to let the host rejoin

- name: a check that cannot be ignored
  manifest:
    kind: ClusterNode
    metadata: { name: n1 }
    spec:
      ignorePrechecks: [Watchdog]
  error: |-
    The ClusterNode "n1" is invalid:
    * spec.ignorePrechecks[0]: Unsupported value: "Watchdog": supported values: "Ports", "PacketSize", "RoundTripTime", "NoGuests", "TimeInSync"
    * <nil>: Invalid value: null: some validation rules were not checked because the object was invalid; correct the existing errors to complete validation

- name: a node at a loopback address
  manifest:
    kind: ClusterNode
    metadata: { name: n1 }
    spec:
      links:
        - { number: 0, address: "127.0.0.1" }
  error: |-
    The ClusterNode "n1" is invalid: spec.links[0].address: Invalid value: "127.0.0.1": no other host reaches this address (loopback, link-local, multicast or reserved); write the one that the others use

- name: a node at any address
  manifest:
    kind: ClusterNode
    metadata: { name: n1 }
    spec:
      links:
        - { number: 0, address: "0.0.0.0" }
  error: |-
    The ClusterNode "n1" is invalid: spec.links[0].address: Invalid value: "0.0.0.0": no other host reaches this address (loopback, link-local, multicast or reserved); write the one that the others use

- name: a node at the broadcast address
  manifest:
    kind: ClusterNode
    metadata: { name: n1 }
    spec:
      links:
        - { number: 0, address: "255.255.255.255" }
  error: |-
    The ClusterNode "n1" is invalid: spec.links[0].address: Invalid value: "255.255.255.255": no other host reaches this address (loopback, link-local, multicast or reserved); write the one that the others use

- name: a node at a multicast address
  manifest:
    kind: ClusterNode
    metadata: { name: n1 }
    spec:
      links:
        - { number: 0, address: "239.1.1.1" }
  error: |-
    The ClusterNode "n1" is invalid: spec.links[0].address: Invalid value: "239.1.1.1": no other host reaches this address (loopback, link-local, multicast or reserved); write the one that the others use

- name: a node at a link-local address of IP version 6
  manifest:
    kind: ClusterNode
    metadata: { name: n1 }
    spec:
      links:
        - { number: 0, address: "fe80::1" }
  error: |-
    The ClusterNode "n1" is invalid: spec.links[0].address: Invalid value: "fe80::1": no other host reaches this address (loopback, link-local, multicast or reserved); write the one that the others use

- name: a node at the loopback address of IP version 6
  manifest:
    kind: ClusterNode
    metadata: { name: n1 }
    spec:
      links:
        - { number: 0, address: "::1" }
  error: |-
    The ClusterNode "n1" is invalid: spec.links[0].address: Invalid value: "::1": no other host reaches this address (loopback, link-local, multicast or reserved); write the one that the others use

- name: a node named localhost
  manifest:
    kind: ClusterNode
    metadata: { name: n1 }
    spec:
      links:
        - { number: 0, address: "LocalHost" }
  error: |-
    The ClusterNode "n1" is invalid: spec.links[0].address: Invalid value: "LocalHost": on every host this is the host itself; write the name or address that the others use

- name: one address on two links
  manifest:
    kind: ClusterNode
    metadata: { name: n1 }
    spec:
      links:
        - { number: 0, address: "10.6.0.1" }
        - { number: 1, address: "10.6.0.1" }
  error: |-
    The ClusterNode "n1" is invalid: spec.links: Invalid value: two links have the same address, so that one failure would cut both; give each link an address of its own

- name: a disk for a watchdog
  manifest:
    kind: ClusterNode
    metadata: { name: n1 }
    spec:
      watchdog: { device: /dev/sda }
  error: |-
    The ClusterNode "n1" is invalid: spec.watchdog.device: Invalid value: "/dev/sda": not a watchdog device; write its path, such as /dev/watchdog0

- name: the memory for a watchdog
  manifest:
    kind: ClusterNode
    metadata: { name: n1 }
    spec:
      watchdog: { device: /dev/mem }
  error: |-
    The ClusterNode "n1" is invalid: spec.watchdog.device: Invalid value: "/dev/mem": not a watchdog device; write its path, such as /dev/watchdog0

- name: a folder of devices for a watchdog
  manifest:
    kind: ClusterNode
    metadata: { name: n1 }
    spec:
      watchdog: { device: /dev/watchdog/0 }
  error: |-
    The ClusterNode "n1" is invalid: spec.watchdog.device: Invalid value: "/dev/watchdog/0": not a watchdog device; write its path, such as /dev/watchdog0

- name: a kernel module that is no watchdog
  manifest:
    kind: ClusterNode
    metadata: { name: n1 }
    spec:
      watchdog: { module: nbd }
  error: |-
    The ClusterNode "n1" is invalid: spec.watchdog.module: Invalid value: "nbd": not the driver of a watchdog; write the name of one, such as softdog, iTCO_wdt or ipmi_watchdog

- name: a file system for the driver of a watchdog
  manifest:
    kind: ClusterNode
    metadata: { name: n1 }
    spec:
      watchdog: { module: zfs }
  error: |-
    The ClusterNode "n1" is invalid: spec.watchdog.module: Invalid value: "zfs": not the driver of a watchdog; write the name of one, such as softdog, iTCO_wdt or ipmi_watchdog

- name: a guest whose name has a dot
  manifest:
    kind: Guest
    metadata: { name: web1.example }
    spec:
      machine: { kernel: tiny }
  error: |-
    The Guest "web1.example" is invalid: metadata.name: Invalid value: not a name for a guest; use at most 40 lower-case letters, digits and inner hyphens

- name: a guest whose name is too long
  manifest:
    kind: Guest
    metadata: { name: wwwwwwwwwwwwwwwwwwwwwwwwwwwwwwwwwwwwwwwww }
    spec:
      machine: { kernel: tiny }
  error: |-
    The Guest "wwwwwwwwwwwwwwwwwwwwwwwwwwwwwwwwwwwwwwwww" is invalid: metadata.name: Invalid value: not a name for a guest; use at most 40 lower-case letters, digits and inner hyphens

- name: a guest that is nothing
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec: { initialNodeName: n1 }
  error: |-
    The Guest "web1" is invalid: spec: Invalid value: nothing says what the guest is; give one of machine, container and service

- name: a guest that is two things
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      machine: { kernel: tiny }
      service: { unit: web.service }
  error: |-
    The Guest "web1" is invalid: spec: Invalid value: a guest is one thing; keep one of machine, container and service and remove the others

- name: a container without a root
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      container: { image: debian }
  error: |-
    The Guest "web1" is invalid: spec.volumes: Invalid value: a container has one volume as its root; give it one without mountPath, and each other one a mountPath

- name: a container that becomes privileged
  before:
    kind: Guest
    metadata: { name: web1 }
    spec:
      container: { config: web1.conf }
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      container: { config: web1.conf, privileged: true }
  error: |-
    The Guest "web1" is invalid: spec.container: Forbidden: privileged and idMap cannot change, because the owners of the container's files are stored with them; make another Guest

- name: a machine that becomes a service
  before:
    kind: Guest
    metadata: { name: web1 }
    spec:
      machine: { kernel: tiny }
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      service: { unit: web.service }
  error: |-
    The Guest "web1" is invalid: spec: Forbidden: a machine, container or service cannot become another kind of guest; delete the Guest and make a new one

- name: memory without a unit that is too little
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      machine: { kernel: tiny }
      resources: { memory: "2" }
  error: |-
    The Guest "web1" is invalid: spec.resources.memory: Invalid value: "2": not a whole amount of memory of at least 1Mi; write it as in 512Mi or 2Gi

- name: memory that is a number
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      machine: { kernel: tiny }
      resources: { memory: 2048 }
  error: |-
    The Guest "web1" is invalid:
    * spec.resources.memory: Invalid value: "integer": spec.resources.memory in body must be of type string: "integer"
    * <nil>: Invalid value: null: some validation rules were not checked because the object was invalid; correct the existing errors to complete validation

- name: memory in words
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      machine: { kernel: tiny }
      resources: { memory: 2 GB }
  error: |-
    The Guest "web1" is invalid: spec.resources.memory: Invalid value: "2 GB": not a whole amount of memory of at least 1Mi; write it as in 512Mi or 2Gi

- name: memory with a fraction
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      machine: { kernel: tiny }
      resources: { memory: 1.5Gi }
  error: |-
    The Guest "web1" is invalid: spec.resources.memory: Invalid value: "1.5Gi": not a whole amount of memory of at least 1Mi; write it as in 512Mi or 2Gi

- name: a volume without a size
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      machine: { image: tiny }
      volumes:
        - { name: root, storageName: tank }
  error: |-
    The Guest "web1" is invalid:
    * spec.volumes[0].size: Required value
    * <nil>: Invalid value: null: some validation rules were not checked because the object was invalid; correct the existing errors to complete validation

- name: two volumes of one bootOrder
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      machine: {}
      volumes:
        - { name: root, storageName: tank, size: 8Gi, bootOrder: 1 }
        - { name: data, storageName: tank, size: 8Gi }
        - { name: rescue, storageName: tank, size: 8Gi, bootOrder: 1 }
  error: |-
    The Guest "web1" is invalid: spec.volumes: Invalid value: two volumes have the same bootOrder; give each its own, the lowest is tried first

- name: a bootOrder that begins with 0
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      machine: {}
      volumes:
        - { name: root, storageName: tank, size: 8Gi, bootOrder: 0 }
  error: |-
    The Guest "web1" is invalid: spec.volumes[0].bootOrder: Invalid value: 0: spec.volumes[0].bootOrder in body should be greater than or equal to 1

- name: a service that boots from a volume
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      service: { unit: web1.service }
      volumes:
        - { name: data, storageName: tank, size: 8Gi, bootOrder: 1 }
  error: |-
    The Guest "web1" is invalid: spec.volumes: Forbidden: only a machine boots from a volume; remove bootOrder

- name: a volume that shrinks
  before:
    kind: Guest
    metadata: { name: web1 }
    spec:
      machine: { image: tiny }
      volumes:
        - { name: root, storageName: tank, size: 8Gi }
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      machine: { image: tiny }
      volumes:
        - { name: root, storageName: tank, size: 4Gi }
  error: |-
    The Guest "web1" is invalid: spec.volumes[0].size: Forbidden: volume "root" cannot shrink from 8Gi to 4Gi, that would cut off data; add a smaller volume and copy what you need

- name: a move of a volume that the guest has not run with
  before:
    kind: Guest
    metadata: { name: web1 }
    spec:
      machine: { image: tiny }
      volumes:
        - { name: root, storageName: tank, size: 8Gi }
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      machine: { image: tiny }
      volumes:
        - { name: root, storageName: pool, size: 8Gi }
  error: |-
    The Guest "web1" is invalid: spec.volumes: Forbidden: a volume can move to another storage only after the guest has run with it (see status.volumes); start the guest first, or add a volume with another name

- name: a volume whose name is a path
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      machine: { image: tiny }
      volumes:
        - { name: ../root, storageName: tank, size: 8Gi }
  error: |-
    The Guest "web1" is invalid: spec.volumes[0].name: Invalid value: "../root": not a name for a volume; use lower-case letters, digits and inner hyphens

- name: two volumes of one name
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      machine: { image: tiny }
      volumes:
        - { name: root, storageName: tank, size: 8Gi }
        - { name: root, storageName: tank, size: 9Gi }
  error: |-
    The Guest "web1" is invalid: spec.volumes[1]: Duplicate value: {"name":"root"}

- name: an image that is a path
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      machine: { image: /var/lib/images/debian-12 }
      volumes:
        - { name: root, storageName: tank, size: 8Gi }
  error: |-
    The Guest "web1" is invalid: spec.machine.image: Invalid value: "/var/lib/images/debian-12": not the name of a file in the image folder; write a name such as debian-12, not a path

- name: an image that climbs out
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      machine: { image: a..b }
      volumes:
        - { name: root, storageName: tank, size: 8Gi }
  error: |-
    The Guest "web1" is invalid: spec.machine.image: Invalid value: "a..b": not the name of a file in the image folder; write a name such as debian-12, not a path

- name: an initrd without a kernel
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      machine: { initrd: tiny-initrd }
      volumes:
        - { name: root, storageName: tank, size: 8Gi }
  error: |-
    The Guest "web1" is invalid: spec.machine.kernel: Required value: initrd and commandLine have an effect with a kernel only; give kernel, or remove them

- name: XML for QEMU
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      machine: { xml: web1.xml }
  error: |-
    The Guest "web1" is invalid: spec.machine.xml: Forbidden: a definition as XML is for libvirt; set driver to Libvirt, or remove xml

- name: XML beside what it says itself
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      machine: { driver: Libvirt, xml: web1.xml, kernel: tiny-vmlinux }
  error: |-
    The Guest "web1" is invalid: spec.machine.xml: Forbidden: xml replaces kernel, initrd, commandLine and networks; remove them, or remove xml

- name: a command line of two lines
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      machine:
        {
          kernel: tiny-vmlinux,
          commandLine: "quiet

            panic=1",
        }
  error: |-
    The Guest "web1" is invalid: spec.machine.commandLine: Invalid value: "quiet\npanic=1": a kernel command line is one line of printable ASCII characters; remove the others

- name: another driver for a machine that exists
  before:
    kind: Guest
    metadata: { name: web1 }
    spec:
      machine: { driver: QEMU, kernel: tiny }
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      machine: { driver: Libvirt, kernel: tiny }
  error: |-
    The Guest "web1" is invalid: spec.machine.driver: Forbidden: the driver of a machine stays QEMU; delete the Guest and make a new one

- name: a bridge that is no name of an interface
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      machine:
        networks:
          - { name: lan, bridge: br0;reboot }
  error: |-
    The Guest "web1" is invalid: spec.machine.networks[0].bridge: Invalid value: "br0;reboot": not a bridge; write the name of a network interface of the host, such as br0

- name: a multicast hardware address
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      machine:
        networks:
          - { name: lan, bridge: br0, macAddress: "53:54:00:12:34:56" }
  error: |-
    The Guest "web1" is invalid: spec.machine.networks[0].macAddress: Invalid value: "53:54:00:12:34:56": not the hardware address of one interface; write it as in 52:54:00:12:34:56

- name: a unit that is no service
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      service: { unit: web.timer }
  error: |-
    The Guest "web1" is invalid: spec.service.unit: Invalid value: "web.timer": not a service of systemd; write its whole name, such as nginx.service

- name: a unit of the host itself
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      service: { unit: corosync.service }
  error: |-
    The Guest "web1" is invalid: spec.service.unit: Forbidden: "corosync.service" is part of the host itself, which must not move between nodes; use a unit of your own

- name: a unit of the host itself in capitals
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      service: { unit: Corosync-Qdevice.service }
  error: |-
    The Guest "web1" is invalid: spec.service.unit: Forbidden: "Corosync-Qdevice.service" is part of the host itself, which must not move between nodes; use a unit of your own

- name: the unit of a Kubernetes distribution
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      service: { unit: k3s-agent.service }
  error: |-
    The Guest "web1" is invalid: spec.service.unit: Forbidden: "k3s-agent.service" is part of the host itself, which must not move between nodes; use a unit of your own

- name: a unit that ends the host
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      service: { unit: poweroff.service }
  error: |-
    The Guest "web1" is invalid: spec.service.unit: Forbidden: "poweroff.service" is part of the host itself, which must not move between nodes; use a unit of your own

- name: the session of a user of the host
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      service: { unit: user@0.service }
  error: |-
    The Guest "web1" is invalid: spec.service.unit: Forbidden: "user@0.service" is part of the host itself, which must not move between nodes; use a unit of your own

- name: a unit of the host's network
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      service: { unit: NetworkManager.service }
  error: |-
    The Guest "web1" is invalid: spec.service.unit: Forbidden: "NetworkManager.service" is part of the host itself, which must not move between nodes; use a unit of your own

- name: a unit of the host's disks
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      service: { unit: zfs-import-cache.service }
  error: |-
    The Guest "web1" is invalid: spec.service.unit: Forbidden: "zfs-import-cache.service" is part of the host itself, which must not move between nodes; use a unit of your own

- name: a daemon for machines of others
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      service: { unit: virtqemud.service }
  error: |-
    The Guest "web1" is invalid: spec.service.unit: Forbidden: "virtqemud.service" is part of the host itself, which must not move between nodes; use a unit of your own

- name: a template of units
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      service: { unit: web@.service }
  error: |-
    The Guest "web1" is invalid: spec.service.unit: Invalid value: "web@.service": a template unit cannot run; name an instance, such as web@1.service

- name: another unit for a guest that has one
  before:
    kind: Guest
    metadata: { name: web1 }
    spec:
      service: { unit: web.service }
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      service: { unit: shop.service }
  error: |-
    The Guest "web1" is invalid: spec.service.unit: Forbidden: the unit of a guest cannot change, because "web.service" could run on unnoticed; make another Guest for "shop.service"

- name: a volume of 8Pi
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      machine: { kernel: tiny }
      volumes:
        - { name: root, storageName: tank, size: 8Pi }
  error: |-
    The Guest "web1" is invalid: spec.volumes[0].size: Invalid value: "8Pi": more than a volume can have; write less than 8Pi, such as 8Gi

- name: a volume of an exabyte
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      machine: { kernel: tiny }
      volumes:
        - { name: root, storageName: tank, size: 1E }
  error: |-
    The Guest "web1" is invalid: spec.volumes[0].size: Invalid value: "1E": more than a volume can have; write less than 8Pi, such as 8Gi

- name: memory of 99999Ti
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      machine: { kernel: tiny }
      resources: { memory: 99999Ti }
  error: |-
    The Guest "web1" is invalid: spec.resources.memory: Invalid value: "99999Ti": more than any host has; write less than 8Pi, such as 2Gi

- name: a volume of one byte too little
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      machine: { kernel: tiny }
      volumes:
        - { name: root, storageName: tank, size: "1048575" }
  error: |-
    The Guest "web1" is invalid: spec.volumes[0].size: Invalid value: "1048575": not a whole size of at least 1Mi; write it as in 64Mi or 8Gi

- name: a volume in milli
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      machine: { kernel: tiny }
      volumes:
        - { name: root, storageName: tank, size: 100000000000m }
  error: |-
    The Guest "web1" is invalid: spec.volumes[0].size: Invalid value: "100000000000m": not a whole size of at least 1Mi; write it as in 64Mi or 8Gi

- name: a large volume that shrinks
  before:
    kind: Guest
    metadata: { name: web1 }
    spec:
      machine: { kernel: tiny }
      volumes:
        - { name: root, storageName: tank, size: 128Ti }
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      machine: { kernel: tiny }
      volumes:
        - { name: root, storageName: tank, size: 127Ti }
  error: |-
    The Guest "web1" is invalid: spec.volumes[0].size: Forbidden: volume "root" cannot shrink from 128Ti to 127Ti, that would cut off data; add a smaller volume and copy what you need

- name: a machine that has nothing to boot from
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      machine: {}
  error: |-
    The Guest "web1" is invalid: spec.volumes: Required value: the machine has nothing to boot from; give it a volume, or machine.kernel

- name: a machine without volumes in an empty list
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      machine: {}
      volumes: []
  error: |-
    The Guest "web1" is invalid: spec.volumes: Required value: the machine has nothing to boot from; give it a volume, or machine.kernel

- name: an image without a volume
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      machine: { image: debian-12, kernel: tiny }
  error: |-
    The Guest "web1" is invalid: spec.volumes: Required value: machine.image fills the volume to boot from, and there is none; add one that is large enough for it, or remove the image

- name: a machine without a CPU
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      machine: { kernel: tiny }
      resources: { cpu: 0 }
  error: |-
    The Guest "web1" is invalid: spec.resources.cpu: Invalid value: a machine needs at least one CPU; only a container or service can be without a limit

- name: a limit for a disk beside one for its writes
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      machine: { kernel: tiny }
      volumes: [{ name: root, storageName: tank, size: 1Gi, limits: { iops: 10, writeIops: 5 } }]
  error: |-
    The Guest "web1" is invalid: spec.volumes[0].limits.iops: Invalid value: a limit for reads and writes together excludes one for either; remove iops, or readIops and writeIops

- name: a limit for the volume of a container
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      container: {}
      volumes: [{ name: root, storageName: tank, size: 1Gi, limits: { bandwidth: 10M } }]
  error: |-
    The Guest "web1" is invalid: spec.volumes: Forbidden: only the disks of a machine of the driver QEMU have limits; remove them, or write <iotune> into the XML of a domain

- name: a limit for a card of libvirt
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      machine: { driver: Libvirt, networks: [{ name: lan, bridge: br0, limits: { bandwidth: 10M } }] }
  error: |-
    The Guest "web1" is invalid: spec.machine.networks: Forbidden: only the cards of the driver QEMU have limits; remove them, or write <bandwidth> into the XML of the domain

- name: a machine with too little memory
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      machine: { kernel: tiny }
      resources: { memory: 15Mi }
  error: |-
    The Guest "web1" is invalid: spec.resources.memory: Invalid value: too little for a machine; give it at least 16Mi, for most systems 512Mi or more

- name: the loopback interface for a bridge
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      machine:
        networks:
          - { name: lan, bridge: lo }
  error: |-
    The Guest "web1" is invalid: spec.machine.networks[0].bridge: Invalid value: "lo": the loopback interface of the host is no bridge; write the name of one, such as br0

- name: a hardware address of zeros
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      machine:
        networks:
          - { name: lan, bridge: br0, macAddress: "00:00:00:00:00:00" }
  error: |-
    The Guest "web1" is invalid: spec.machine.networks[0].macAddress: Invalid value: "00:00:00:00:00:00": no interface has this hardware address; write one such as 52:54:00:12:34:56, or leave it out

- name: one hardware address twice
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      machine:
        networks:
          - { name: lan, bridge: br0, macAddress: "52:54:00:12:34:ab" }
          - { name: dmz, bridge: br1, macAddress: "52:54:00:12:34:AB" }
  error: |-
    The Guest "web1" is invalid: spec.machine.networks: Invalid value: two interfaces have the same hardware address; give each its own, or leave it out

- name: a guest on n99 with a space behind
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      machine: { kernel: tiny }
      initialNodeName: "n99 "
  error: |-
    The Guest "web1" is invalid: spec.initialNodeName: Invalid value: "n99 ": not the name of a ClusterNode; write it as kubectl get clusternodes shows it, such as n1

- name: a guest on a node in capitals
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      machine: { kernel: tiny }
      initialNodeName: "N1"
  error: |-
    The Guest "web1" is invalid: spec.initialNodeName: Invalid value: "N1": not the name of a ClusterNode; write it as kubectl get clusternodes shows it, such as n1

- name: a guest on a node that is a path
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      machine: { kernel: tiny }
      initialNodeName: "../../x"
  error: |-
    The Guest "web1" is invalid: spec.initialNodeName: Invalid value: "../../x": not the name of a ClusterNode; write it as kubectl get clusternodes shows it, such as n1

- name: a volume on a storage that is a dataset
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      machine: { kernel: tiny }
      volumes:
        - { name: root, storageName: tank/guests, size: 8Gi }
  error: |-
    The Guest "web1" is invalid: spec.volumes[0].storageName: Invalid value: "tank/guests": not the name of a storage; write one of Cluster.spec.storages, such as tank

- name: the console of the host for a guest
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      service: { unit: getty@tty1.service }
  error: |-
    The Guest "web1" is invalid: spec.service.unit: Forbidden: "getty@tty1.service" is part of the host itself, which must not move between nodes; use a unit of your own

- name: the firewall of the host for a guest
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      service: { unit: nftables.service }
  error: |-
    The Guest "web1" is invalid: spec.service.unit: Forbidden: "nftables.service" is part of the host itself, which must not move between nodes; use a unit of your own

- name: the switch of the host for a guest
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      service: { unit: openvswitch-switch.service }
  error: |-
    The Guest "web1" is invalid: spec.service.unit: Forbidden: "openvswitch-switch.service" is part of the host itself, which must not move between nodes; use a unit of your own

- name: the control plane for a guest
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      service: { unit: kube-apiserver.service }
  error: |-
    The Guest "web1" is invalid: spec.service.unit: Forbidden: "kube-apiserver.service" is part of the host itself, which must not move between nodes; use a unit of your own

- name: the network card of the host for a guest
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      service: { unit: ifup@eth0.service }
  error: |-
    The Guest "web1" is invalid: spec.service.unit: Forbidden: "ifup@eth0.service" is part of the host itself, which must not move between nodes; use a unit of your own

- name: a state in lower case
  manifest:
    kind: HAResource
    metadata: { name: web1 }
    spec: { state: started }
  error: |-
    The HAResource "web1" is invalid:
    * spec.state: Unsupported value: "started": supported values: "Started", "Stopped", "Disabled", "Ignored"
    * <nil>: Invalid value: null: some validation rules were not checked because the object was invalid; correct the existing errors to complete validation

- name: a boolean for a state
  manifest:
    kind: HAResource
    metadata: { name: web1 }
    spec: { state: true }
  error: |-
    The HAResource "web1" is invalid:
    * spec.state: Invalid value: "boolean": spec.state in body must be of type string: "boolean"
    * spec.state: Unsupported value: true: supported values: "Started", "Stopped", "Disabled", "Ignored"
    * <nil>: Invalid value: null: some validation rules were not checked because the object was invalid; correct the existing errors to complete validation

- name: a negative number of restarts
  manifest:
    kind: HAResource
    metadata: { name: web1 }
    spec: { maxRestarts: -1 }
  error: |-
    The HAResource "web1" is invalid: spec.maxRestarts: Invalid value: -1: spec.maxRestarts in body should be greater than or equal to 0

- name: a stop time-out of more than an hour
  manifest:
    kind: HAResource
    metadata: { name: web1 }
    spec: { stopTimeoutSeconds: 7200 }
  error: |-
    The HAResource "web1" is invalid: spec.stopTimeoutSeconds: Invalid value: 7200: spec.stopTimeoutSeconds in body should be less than or equal to 3600

- name: an HAResource that cannot have a guest
  manifest:
    kind: HAResource
    metadata: { name: web.1 }
    spec: {}
  error: |-
    The HAResource "web.1" is invalid: metadata.name: Invalid value: an HAResource has the name of its guest; use at most 40 lower-case letters, digits and inner hyphens

- name: a group that is a path
  manifest:
    kind: HAResource
    metadata: { name: web1 }
    spec:
      groupName: ../A b
  error: |-
    The HAResource "web1" is invalid: spec.groupName: Invalid value: "../A b": not the name of an HAGroup; write it as kubectl get hagroups shows it, such as fast-nodes

- name: a group without nodes
  manifest:
    kind: HAGroup
    metadata: { name: first-two }
    spec:
      nodes: []
  error: |-
    The HAGroup "first-two" is invalid: spec.nodes: Invalid value: 0: spec.nodes in body should have at least 1 items

- name: a group with a node twice
  manifest:
    kind: HAGroup
    metadata: { name: first-two }
    spec:
      nodes:
        - { name: n1, priority: 1 }
        - { name: n1, priority: 2 }
  error: |-
    The HAGroup "first-two" is invalid: spec.nodes[1]: Duplicate value: {"name":"n1"}

- name: a group of a node with a priority in its name
  manifest:
    kind: HAGroup
    metadata: { name: first }
    spec:
      nodes:
        - { name: "n1:2" }
  error: |-
    The HAGroup "first" is invalid: spec.nodes[0].name: Invalid value: "n1:2": not the name of a ClusterNode; write it as kubectl get clusternodes shows it, such as n1

- name: a rule that says nothing
  manifest:
    kind: HARule
    metadata: { name: apart }
    spec: {}
  error: |-
    The HARule "apart" is invalid: spec: Invalid value: nothing says what the rule is; give nodeAffinity, guestAffinity or spread

- name: a rule that says two things
  manifest:
    kind: HARule
    metadata: { name: apart }
    spec:
      nodeAffinity:
        guestNames: [a]
        nodes:
          - { name: n1 }
      guestAffinity:
        guestNames: [a, b]
        affinity: Apart
  error: |-
    The HARule "apart" is invalid: spec: Invalid value: a rule says one thing, but nodeAffinity and guestAffinity are given; make an HARule of each

- name: a rule that keeps one guest apart from nothing
  manifest:
    kind: HARule
    metadata: { name: apart }
    spec:
      guestAffinity:
        guestNames: [a]
        affinity: Apart
  error: |-
    The HARule "apart" is invalid: spec.guestAffinity.guestNames: Invalid value: one guest cannot be together with others or apart from them; name at least two

- name: a rule for no guest
  manifest:
    kind: HARule
    metadata: { name: there }
    spec:
      nodeAffinity:
        nodes:
          - { name: n1 }
  error: |-
    The HARule "there" is invalid: spec.nodeAffinity: Invalid value: nothing says which guests; give guestNames, guestSelector or both

- name: a rule for no node
  manifest:
    kind: HARule
    metadata: { name: there }
    spec:
      nodeAffinity:
        guestSelector: { matchLabels: { app: web } }
  error: |-
    The HARule "there" is invalid: spec.nodeAffinity: Invalid value: nothing says which nodes; give nodes, nodeSelectors or both

- name: a rule that spreads guests over a label with its value
  manifest:
    kind: HARule
    metadata: { name: racks }
    spec:
      spread:
        guestSelector: { matchLabels: { app: web } }
        topologyKey: rack=r1
  error: |-
    The HARule "racks" is invalid: spec.spread.topologyKey: Invalid value: "rack=r1": not the name of a label; write it as kubectl get clusternodes --show-labels shows it, such as rack

- name: a rule that selects guests by a label without values
  manifest:
    kind: HARule
    metadata: { name: racks }
    spec:
      spread:
        guestSelector:
          matchExpressions:
            - { key: app, operator: In }
  error: |-
    The HARule "racks" is invalid: spec.spread.guestSelector.matchExpressions[0].values: Invalid value: In and NotIn compare the label with values; write at least one, or use Exists or DoesNotExist

- name: a group that says nothing
  manifest:
    kind: HAGroup
    metadata: { name: first-two }
    spec:
      failback: Never
  error: |-
    The HAGroup "first-two" is invalid: spec: Invalid value: nothing says which nodes; give nodes, nodeSelectors or both

- name: a rule that names a guest twice
  manifest:
    kind: HARule
    metadata: { name: apart }
    spec:
      guestAffinity:
        guestNames: [a, a]
        affinity: Apart
  error: |-
    The HARule "apart" is invalid: spec.guestAffinity.guestNames[1]: Duplicate value: "a"

- name: a rule for a guest with a letter that only looks right
  manifest:
    kind: HARule
    metadata: { name: there }
    spec:
      nodeAffinity:
        guestNames: ["w\u0435b1"]
        nodes:
          - { name: "n1" }
  error: |-
    The HARule "there" is invalid: spec.nodeAffinity.guestNames[0]: Invalid value: "wеb1": not the name of an HAResource; write it as kubectl get haresources shows it, such as web1

- name: a rule for a guest with a space behind
  manifest:
    kind: HARule
    metadata: { name: there }
    spec:
      nodeAffinity:
        guestNames: ["web1 "]
        nodes:
          - { name: "n1" }
  error: |-
    The HARule "there" is invalid: spec.nodeAffinity.guestNames[0]: Invalid value: "web1 ": not the name of an HAResource; write it as kubectl get haresources shows it, such as web1

- name: a rule for a guest by its number
  manifest:
    kind: HARule
    metadata: { name: there }
    spec:
      nodeAffinity:
        guestNames: ["vm:100"]
        nodes:
          - { name: "n1" }
  error: |-
    The HARule "there" is invalid: spec.nodeAffinity.guestNames[0]: Invalid value: "vm:100": not the name of an HAResource; write it as kubectl get haresources shows it, such as web1

- name: a rule for a node in capitals
  manifest:
    kind: HARule
    metadata: { name: there }
    spec:
      nodeAffinity:
        guestNames: ["web1"]
        nodes:
          - { name: "N1" }
  error: |-
    The HARule "there" is invalid: spec.nodeAffinity.nodes[0].name: Invalid value: "N1": not the name of a ClusterNode; write it as kubectl get clusternodes shows it, such as n1

- name: a rule to keep a guest apart from a path
  manifest:
    kind: HARule
    metadata: { name: apart }
    spec:
      guestAffinity:
        guestNames: [web1, ../web2]
        affinity: Apart
  error: |-
    The HARule "apart" is invalid: spec.guestAffinity.guestNames[1]: Invalid value: "../web2": not the name of an HAResource; write it as kubectl get haresources shows it, such as web1

- name: a second job for one guest and target
  manifest:
    kind: ReplicationJob
    metadata: { name: web1-often }
    spec: { guestName: web1, targetNodeName: n2 }
  error: |-
    The ReplicationJob "web1-often" is invalid: metadata.name: Invalid value: "web1-often" is not the name of this job: the job that copies guest "web1" to "n2" is named "web1.n2", so that there is only one

- name: a job without a target
  manifest:
    kind: ReplicationJob
    metadata: { name: web1.n2 }
    spec: { guestName: web1 }
  error: |-
    The ReplicationJob "web1.n2" is invalid:
    * spec.targetNodeName: Required value
    * <nil>: Invalid value: null: some validation rules were not checked because the object was invalid; correct the existing errors to complete validation

- name: a schedule of a shell
  manifest:
    kind: ReplicationJob
    metadata: { name: web1.n2 }
    spec: { guestName: web1, targetNodeName: n2, schedule: $(reboot) }
  error: |-
    The ReplicationJob "web1.n2" is invalid: spec.schedule: Invalid value: "$(reboot)": not a schedule; write days and times, such as "*/15" for every 15 minutes, "22:30" or "mon..fri 8..17:0/15"

- name: an empty schedule
  manifest:
    kind: ReplicationJob
    metadata: { name: web1.n2 }
    spec: { guestName: web1, targetNodeName: n2, schedule: " " }
  error: |-
    The ReplicationJob "web1.n2" is invalid: spec.schedule: Invalid value: " ": not a schedule; write days and times, such as "*/15" for every 15 minutes, "22:30" or "mon..fri 8..17:0/15"

- name: a schedule in words
  manifest:
    kind: ReplicationJob
    metadata: { name: web1.n2 }
    spec: { guestName: web1, targetNodeName: n2, schedule: every 5 minutes }
  error: |-
    The ReplicationJob "web1.n2" is invalid: spec.schedule: Invalid value: "every 5 minutes": not a schedule; write days and times, such as "*/15" for every 15 minutes, "22:30" or "mon..fri 8..17:0/15"

- name: a schedule with a unit
  manifest:
    kind: ReplicationJob
    metadata: { name: web1.n2 }
    spec: { guestName: web1, targetNodeName: n2, schedule: 5m }
  error: |-
    The ReplicationJob "web1.n2" is invalid: spec.schedule: Invalid value: "5m": not a schedule; write days and times, such as "*/15" for every 15 minutes, "22:30" or "mon..fri 8..17:0/15"

- name: days joined by a hyphen
  manifest:
    kind: ReplicationJob
    metadata: { name: web1.n2 }
    spec: { guestName: web1, targetNodeName: n2, schedule: "Mon-Fri 3:00" }
  error: |-
    The ReplicationJob "web1.n2" is invalid: spec.schedule: Invalid value: "Mon-Fri 3:00": days are not joined by a hyphen; write two dots, as in "mon..fri"

- name: a time zone behind the time
  manifest:
    kind: ReplicationJob
    metadata: { name: web1.n2 }
    spec: { guestName: web1, targetNodeName: n2, schedule: "2:00 Europe/Berlin" }
  error: |-
    The ReplicationJob "web1.n2" is invalid: spec.schedule: Invalid value: "2:00 Europe/Berlin": a time zone does not belong into the schedule; remove it, and set timeZone, such as Europe/Berlin

- name: daily with a time
  manifest:
    kind: ReplicationJob
    metadata: { name: web1.n2 }
    spec: { guestName: web1, targetNodeName: n2, schedule: "daily 03:30" }
  error: |-
    The ReplicationJob "web1.n2" is invalid: spec.schedule: Invalid value: "daily 03:30": a word such as daily stands alone; write "3:30" for every day at that time, or "mon 3:30" for every week

- name: every 90 minutes
  manifest:
    kind: ReplicationJob
    metadata: { name: web1.n2 }
    spec: { guestName: web1, targetNodeName: n2, schedule: "*/90" }
  error: |-
    The ReplicationJob "web1.n2" is invalid: spec.schedule: Invalid value: "*/90": a repetition restarts with each hour or day, so it is at most 60; write "*/30", "*/2:00" for every two hours, or a list such as "0,8,16:30"

- name: a time zone that is a path
  manifest:
    kind: ReplicationJob
    metadata: { name: web1.n2 }
    spec: { guestName: web1, targetNodeName: n2, timeZone: ../../etc/passwd }
  error: |-
    The ReplicationJob "web1.n2" is invalid: spec.timeZone: Invalid value: "../../etc/passwd": not a time zone; write its name, such as UTC or Europe/Berlin

- name: a rate of nothing
  manifest:
    kind: ReplicationJob
    metadata: { name: web1.n2 }
    spec: { guestName: web1, targetNodeName: n2, bandwidth: 10k }
  error: |-
    The ReplicationJob "web1.n2" is invalid: spec.bandwidth: Invalid value: "10k": not a whole number of bytes in a second, at least 100k; write it as in 50M

- name: the limit of a link in bits
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec: { links: [{ network: 10.6.0.0/24, transferBandwidth: 50Mbit }] }
  error: |-
    The Cluster "lab" is invalid: spec.links[0].transferBandwidth: Invalid value: "50Mbit": not a whole number of bytes in a second, at least 100k; write it as in 50M

- name: a backup retention of zeros
  manifest:
    kind: BackupPolicy
    metadata: { name: nightly }
    spec: { guestSelector: {}, storeName: vault, schedule: daily, retention: { last: 0, daily: 0 } }
  error: |-
    The BackupPolicy "nightly" is invalid: spec.retention: Invalid value: all numbers are 0, which would keep nothing; set at least one above 0, or omit retention to keep all

- name: a snapshot retention of zeros
  manifest:
    kind: SnapshotPolicy
    metadata: { name: hourly }
    spec: { guestSelector: {}, schedule: hourly, retention: { hourly: 0 } }
  error: |-
    The SnapshotPolicy "hourly" is invalid: spec.retention: Invalid value: all numbers are 0, which would keep nothing; set at least one above 0

- name: a retention grid in words
  manifest:
    kind: ReplicationJob
    metadata: { name: web1.n2 }
    spec:
      guestName: web1
      targetNodeName: n2
      retention:
        target: { grid: hourly }
  error: |-
    The ReplicationJob "web1.n2" is invalid: spec.retention.target.grid: Invalid value: "hourly": not a grid; write count x interval joined by |, such as 24x1h|7x1d

- name: a network of a transfer that is an address
  manifest:
    kind: ReplicationJob
    metadata: { name: web1.n2 }
    spec:
      guestName: web1
      targetNodeName: n2
      transfer: { network: 10.7.0.2 }
  error: |-
    The ReplicationJob "web1.n2" is invalid: spec.transfer.network: Invalid value: "10.7.0.2": not a network; write it as address and prefix length, such as 10.7.0.0/24

- name: a job over a network with the address of a host
  manifest:
    kind: ReplicationJob
    metadata: { name: web1.n2 }
    spec:
      guestName: web1
      targetNodeName: n2
      transfer: { network: 10.7.0.5/24 }
  error: |-
    The ReplicationJob "web1.n2" is invalid: spec.transfer.network: Invalid value: "10.7.0.5/24": this is the address of a host with its prefix length; write the network, with the bits after the prefix zero

- name: a line of cron
  manifest:
    kind: ReplicationJob
    metadata: { name: web1.n2 }
    spec:
      guestName: web1
      targetNodeName: n2
      schedule: "0 3 * * *"
  error: |-
    The ReplicationJob "web1.n2" is invalid: spec.schedule: Invalid value: "0 3 * * *": too many words, as in a line of cron; write days and times, such as "3:00" for every day at three, "*/15" or "mon..fri 8..17:0/15"

- name: a line of cron with seconds
  manifest:
    kind: ReplicationJob
    metadata: { name: web1.n2 }
    spec:
      guestName: web1
      targetNodeName: n2
      schedule: "0 */5 * * * *"
  error: |-
    The ReplicationJob "web1.n2" is invalid: spec.schedule: Invalid value: "0 */5 * * * *": too many words, as in a line of cron; write days and times, such as "3:00" for every day at three, "*/15" or "mon..fri 8..17:0/15"

- name: a time that no clock shows
  manifest:
    kind: ReplicationJob
    metadata: { name: web1.n2 }
    spec:
      guestName: web1
      targetNodeName: n2
      schedule: "99:99"
  error: |-
    The ReplicationJob "web1.n2" is invalid: spec.schedule: Invalid value: "99:99": no clock shows this; hours go from 0 to 23 and minutes from 0 to 59, as in "22:30"

- name: midnight as 24 hours
  manifest:
    kind: ReplicationJob
    metadata: { name: web1.n2 }
    spec:
      guestName: web1
      targetNodeName: n2
      schedule: "mon..fri 24:00"
  error: |-
    The ReplicationJob "web1.n2" is invalid: spec.schedule: Invalid value: "mon..fri 24:00": no clock shows this; hours go from 0 to 23 and minutes from 0 to 59, as in "22:30"

- name: a minute too many
  manifest:
    kind: ReplicationJob
    metadata: { name: web1.n2 }
    spec:
      guestName: web1
      targetNodeName: n2
      schedule: "8..17:60"
  error: |-
    The ReplicationJob "web1.n2" is invalid: spec.schedule: Invalid value: "8..17:60": no clock shows this; hours go from 0 to 23 and minutes from 0 to 59, as in "22:30"

- name: the time zone UTC+1
  manifest:
    kind: ReplicationJob
    metadata: { name: web1.n2 }
    spec:
      guestName: web1
      targetNodeName: n2
      timeZone: "UTC+1"
  error: |-
    The ReplicationJob "web1.n2" is invalid: spec.timeZone: Invalid value: "UTC+1": not a time zone; write its name, such as UTC or Europe/Berlin

- name: the time zone Local
  manifest:
    kind: ReplicationJob
    metadata: { name: web1.n2 }
    spec:
      guestName: web1
      targetNodeName: n2
      timeZone: "Local"
  error: |-
    The ReplicationJob "web1.n2" is invalid: spec.timeZone: Invalid value: "Local": not a time zone; write its name, such as UTC or Europe/Berlin

- name: the time zone CEST
  manifest:
    kind: ReplicationJob
    metadata: { name: web1.n2 }
    spec:
      guestName: web1
      targetNodeName: n2
      timeZone: "CEST"
  error: |-
    The ReplicationJob "web1.n2" is invalid: spec.timeZone: Invalid value: "CEST": not a time zone; write its name, such as UTC or Europe/Berlin

- name: the time zone +01:00
  manifest:
    kind: ReplicationJob
    metadata: { name: web1.n2 }
    spec:
      guestName: web1
      targetNodeName: n2
      timeZone: "+01:00"
  error: |-
    The ReplicationJob "web1.n2" is invalid: spec.timeZone: Invalid value: "+01:00": not a time zone; write its name, such as UTC or Europe/Berlin

- name: a migration that changes
  before:
    kind: Migration
    metadata: { name: move-web1 }
    spec: { guestName: web1, targetNodeName: n2 }
  manifest:
    kind: Migration
    metadata: { name: move-web1 }
    spec: { guestName: web1, targetNodeName: n3 }
  error: |-
    The Migration "move-web1" is invalid: spec: Forbidden: a migration cannot change after it was created; delete it, and create another with a new name

- name: a network without saying how safe it is
  manifest:
    kind: Migration
    metadata: { name: move-web1 }
    spec: { guestName: web1, targetNodeName: n2, network: 10.7.0.0/24 }
  error: |-
    The Migration "move-web1" is invalid: spec.type: Required value: the network 10.7.0.0/24 needs a type; give Secure, or Insecure if nobody else can reach it

- name: a live migration from a dead node
  manifest:
    kind: Migration
    metadata: { name: move-web1 }
    spec:
      guestName: web1
      targetNodeName: n2
      mode: Live
      force: { acceptDataAgeSeconds: 600 }
  error: |-
    The Migration "move-web1" is invalid: spec.force: Forbidden: a forced migration takes the guest from a dead node, where nothing can move live; remove force, or use mode Auto or Relocate

- name: a forced migration that accepts no loss
  manifest:
    kind: Migration
    metadata: { name: move-web1 }
    spec:
      guestName: web1
      targetNodeName: n2
      force: {}
  error: |-
    The Migration "move-web1" is invalid:
    * spec.force.acceptDataAgeSeconds: Required value
    * <nil>: Invalid value: null: some validation rules were not checked because the object was invalid; correct the existing errors to complete validation

- name: a migration to nowhere
  manifest:
    kind: Migration
    metadata: { name: move-web1 }
    spec: { guestName: web1 }
  error: |-
    The Migration "move-web1" is invalid:
    * spec.targetNodeName: Required value
    * <nil>: Invalid value: null: some validation rules were not checked because the object was invalid; correct the existing errors to complete validation

- name: a migration of a guest that is a path
  manifest:
    kind: Migration
    metadata: { name: move-web1 }
    spec:
      guestName: ../web1
      targetNodeName: n2
  error: |-
    The Migration "move-web1" is invalid: spec.guestName: Invalid value: "../web1": not the name of a Guest; write it as kubectl get guests shows it, such as web1

- name: a migration that moves live or not at all, in words of another product
  manifest:
    kind: Migration
    metadata: { name: move-web1 }
    spec: { guestName: web1, targetNodeName: n2, mode: Live, onLiveUnavailable: Offline }
  error: |-
    The Migration "move-web1" is invalid:
    * spec.onLiveUnavailable: Unsupported value: "Offline": supported values: "Fail", "Relocate"
    * <nil>: Invalid value: null: some validation rules were not checked because the object was invalid; correct the existing errors to complete validation

- name: a migration to a node with a space in its name
  manifest:
    kind: Migration
    metadata: { name: move-web1 }
    spec:
      guestName: web1
      targetNodeName: N 2
  error: |-
    The Migration "move-web1" is invalid: spec.targetNodeName: Invalid value: "N 2": not the name of a ClusterNode; write it as kubectl get clusternodes shows it, such as n1

- name: a migration over a network with the address of a host
  manifest:
    kind: Migration
    metadata: { name: move-web1 }
    spec:
      guestName: web1
      targetNodeName: n2
      type: Secure
      network: 10.7.0.5/24
  error: |-
    The Migration "move-web1" is invalid: spec.network: Invalid value: "10.7.0.5/24": this is the address of a host with its prefix length; write the network, with the bits after the prefix zero

- name: a cluster without a storage on which guests have volumes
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
        - { name: tank, type: ZFS, place: tank/guests, guestNames: [web1, web2] }
  manifest:
    kind: Cluster
    metadata: { name: lab }
    spec:
      links:
        - { network: 10.6.0.0/24 }
      storages:
        - { name: scratch, type: Directory, path: /srv/scratch }
  error: |-
    The Cluster "lab" is invalid: spec.storages: Forbidden: a storage stays as it is while guests have volumes there (status.storages says which); add another storage beside it, and move those volumes there first

- name: a storage that comes back in another place than that of its volumes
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
      links:
        - { network: 10.6.0.0/24 }
      storages:
        - { name: tank, type: ZFS, dataset: rpool/other }
  error: |-
    The Cluster "lab" is invalid: spec.storages: Forbidden: a storage stays as it is while guests have volumes there (status.storages says which); add another storage beside it, and move those volumes there first

- name: a volume that comes back on another storage than that of its disk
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
        - { name: root, storageName: scratch, size: 1Gi }
  error: |-
    The Guest "web1" is invalid: spec.volumes: Forbidden: the guest had a volume of this name before, and its disk is still there (see status.volumes); add it on the same storage and no smaller, or take another name

- name: a volume that comes back smaller than its disk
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
        - { name: root, storageName: tank, size: 1G }
  error: |-
    The Guest "web1" is invalid: spec.volumes: Forbidden: the guest had a volume of this name before, and its disk is still there (see status.volumes); add it on the same storage and no smaller, or take another name

- name: a volume after 32 others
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
        - { name: v32 }
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      service: { unit: web1.service }
      volumes:
        - { name: v1, storageName: tank, size: 1Gi }
        - { name: v33, storageName: tank, size: 1Gi }
  error: |-
    The Guest "web1" is invalid: spec.volumes: Forbidden: the guest would have had more than 32 volumes, and status.volumes can name no more; add an earlier one again, or make another Guest

- name: a ReplicationPolicy without a selector
  manifest:
    kind: ReplicationPolicy
    metadata: { name: gold }
    spec: { schedule: "*/5" }
  error: |-
    The ReplicationPolicy "gold" is invalid:
    * spec.guestSelector: Required value
    * <nil>: Invalid value: null: some validation rules were not checked because the object was invalid; correct the existing errors to complete validation

- name: a ReplicationPolicy whose selector compares with nothing
  manifest:
    kind: ReplicationPolicy
    metadata: { name: gold }
    spec:
      guestSelector: { matchExpressions: [{ key: tier, operator: In }] }
  error: |-
    The ReplicationPolicy "gold" is invalid: spec.guestSelector.matchExpressions[0].values: Invalid value: In and NotIn compare the label with values; write at least one, or use Exists or DoesNotExist

- name: a ReplicationPolicy whose selector has values that nobody looks at
  manifest:
    kind: ReplicationPolicy
    metadata: { name: gold }
    spec:
      guestSelector: { matchExpressions: [{ key: tier, operator: Exists, values: [gold] }] }
  error: |-
    The ReplicationPolicy "gold" is invalid: spec.guestSelector.matchExpressions[0].values: Invalid value: Exists and DoesNotExist do not look at values; leave them out, or use In or NotIn

- name: a ReplicationPolicy whose selector has an operator of another language
  manifest:
    kind: ReplicationPolicy
    metadata: { name: gold }
    spec:
      guestSelector: { matchExpressions: [{ key: tier, operator: Equals, values: [gold] }] }
  error: |-
    The ReplicationPolicy "gold" is invalid:
    * spec.guestSelector.matchExpressions[0].operator: Unsupported value: "Equals": supported values: "In", "NotIn", "Exists", "DoesNotExist"
    * <nil>: Invalid value: null: some validation rules were not checked because the object was invalid; correct the existing errors to complete validation

- name: a ReplicationPolicy with a key that no label can have
  manifest:
    kind: ReplicationPolicy
    metadata: { name: gold }
    spec:
      guestSelector: { matchExpressions: [{ key: "tier = gold", operator: Exists }] }
  error: |-
    The ReplicationPolicy "gold" is invalid: spec.guestSelector.matchExpressions[0].key: Invalid value: "tier = gold": not the name of a label; write it as kubectl get --show-labels shows it, such as tier or topology.kubernetes.io/zone

- name: a ReplicationPolicy with a value that no label can have
  manifest:
    kind: ReplicationPolicy
    metadata: { name: gold }
    spec:
      guestSelector: { matchLabels: { tier: "gold or silver" } }
  error: |-
    The ReplicationPolicy "gold" is invalid: spec.guestSelector.matchLabels[tier]: Invalid value: "gold or silver": no label has such a value; use letters, digits and inner hyphens, dots and underscores

- name: a ReplicationPolicy without copies
  manifest:
    kind: ReplicationPolicy
    metadata: { name: gold }
    spec: { guestSelector: {}, targets: { count: 0 } }
  error: |-
    The ReplicationPolicy "gold" is invalid: spec.targets.count: Invalid value: 0: spec.targets.count in body should be greater than or equal to 1

- name: a ReplicationPolicy that spreads over something that is no label
  manifest:
    kind: ReplicationPolicy
    metadata: { name: gold }
    spec: { guestSelector: {}, targets: { topologyKey: "rack:" } }
  error: |-
    The ReplicationPolicy "gold" is invalid: spec.targets.topologyKey: Invalid value: "rack:": not the name of a label; write it as kubectl get --show-labels shows it, such as tier or topology.kubernetes.io/zone

- name: a ReplicationPolicy with a name that no label can have as its value
  manifest:
    kind: ReplicationPolicy
    metadata: { name: a-policy-with-a-name-of-exactly-sixty-four-characters-which-is-1 }
    spec: { guestSelector: {} }
  error: |-
    The ReplicationPolicy "a-policy-with-a-name-of-exactly-sixty-four-characters-which-is-1" is invalid: metadata.name: Invalid value: the name is the value of a label on all that the policy makes; use at most 63 characters

- name: an HAPolicy whose group cannot exist
  manifest:
    kind: HAPolicy
    metadata: { name: default }
    spec: { guestSelector: {}, groupName: "first two" }
  error: |-
    The HAPolicy "default" is invalid: spec.groupName: Invalid value: "first two": not the name of an HAGroup; write it as kubectl get hagroups shows it, such as fast-nodes

- name: a RecoveryPoint that is pointed at other data
  before:
    kind: RecoveryPoint
    metadata: { name: old }
    spec: { location: { node: n1, storage: tank, branch: kept-vm-100-root-20261121T000000Z } }
  manifest:
    kind: RecoveryPoint
    metadata: { name: old }
    spec: { location: { node: n2, storage: tank, branch: kept-vm-100-root-20261121T000000Z } }
  error: |-
    The RecoveryPoint "old" is invalid: spec.location: Forbidden: a RecoveryPoint stays where it was made; change only spec.state and spec.expiry

- name: a move of a volume whose status names no storage
  before:
    kind: Guest
    metadata: { name: web1 }
    spec:
      service: { unit: web1.service }
      volumes:
        - { name: root, storageName: tank, size: 1Gi }
    status:
      volumes: [{ name: root }]
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      service: { unit: web1.service }
      volumes:
        - { name: root, storageName: pool, size: 1Gi }
  error: |-
    The Guest "web1" is invalid: spec.volumes: Forbidden: a volume can move to another storage only after the guest has run with it (see status.volumes); start the guest first, or add a volume with another name

- name: a move of a new volume beside an old one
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
        - { name: root, storageName: tank, size: 1Gi }
        - { name: data, storageName: pool, size: 1Gi }
  error: |-
    The Guest "web1" is invalid: spec.volumes: Forbidden: a volume can move to another storage only after the guest has run with it (see status.volumes); start the guest first, or add a volume with another name

- name: a trunk with a descending range
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      machine: { driver: QEMU, networks: [{ name: lan, bridge: br0, trunk: ["10", "29-20"] }] }
  error: |-
    The Guest "web1" is invalid: spec.machine.networks[0].trunk[1]: Invalid value: "29-20": not a VLAN from 1 to 4094, or an ascending range; write it as in "10" or "20-29"

- name: a trunk of a domain
  manifest:
    kind: Guest
    metadata: { name: web1 }
    spec:
      machine: { driver: Libvirt, networks: [{ name: lan, bridge: br0, trunk: ["10", "20-4094"] }] }
  error: |-
    The Guest "web1" is invalid: spec.machine.networks: Forbidden: only a card of the driver QEMU can be a trunk; remove trunk, or write <vlan> into the XML of the domain
