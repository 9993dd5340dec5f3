apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: guesttemplates.quorate.dev
spec:
  group: quorate.dev
  scope: Namespaced
  names:
    kind: GuestTemplate
    listKind: GuestTemplateList
    plural: guesttemplates
    singular: guesttemplate
    shortNames: [qtpl]
    categories: [quorate]
  versions:
    - name: v1alpha1
      served: true
      storage: true
      subresources:
        status: {}
      additionalPrinterColumns:
        - name: Ready
          type: string
          jsonPath: .status.conditions[?(@.type=="Ready")].status
          description: Whether the Cluster has its storages.
        - name: Guests
          type: integer
          jsonPath: .status.guests
          description: Guests that were made from it.
        - name: CPU
          type: integer
          jsonPath: .spec.resources.cpu
          description: CPUs of a new guest.
        - name: Memory
          type: string
          jsonPath: .spec.resources.memory
          description: Memory of a new guest.
        - name: Age
          type: date
          jsonPath: .metadata.creationTimestamp
      schema:
        openAPIV3Schema:
          title: GuestTemplate
          type: object
          description: >-
            What several machines or containers have in common. A Guest names it in spec.template, and takes it once, when it is made. To edit or delete a template
            changes no guest.
          required: [spec]
          properties:
            apiVersion:
              type: string
              description: Version of this schema, quorate.dev/v1alpha1.
            kind:
              type: string
              description: Always GuestTemplate.
            metadata:
              type: object
            spec:
              title: GuestTemplateSpec
              type: object
              description: These fields of a Guest, without what only one guest can have, such as an address.
              # Made of GuestSpec by template-schemas.ts: make generate
              properties:
                resources:
                  title: TemplateResources
                  type: object
                  description: 'CPUs and memory. Default: 1 CPU, 512Mi. A change of either takes effect at its next start.'
                  properties:
                    cpu:
                      type: integer
                      format: int32
                      minimum: 0
                      maximum: 1024
                      description: CPUs. Default 1. With 0 a container or service has no limit and counts as all CPUs of its node.
                    cpuWeight:
                      type: integer
                      format: int32
                      minimum: 1
                      maximum: 10000
                      description: The guest's share of a busy host's CPU time, relative to other guests. For containers, and machines of the driver QEMU. A change takes effect at once. Default 100.
                    memory:
                      type: string
                      maxLength: 24
                      description: Memory with its unit, for example 2Gi. Default 512Mi.
                      x-kubernetes-validations:
                        - rule: self.matches('^[0-9]+([kMGTPE]|[KMGTPE]i)?$') && isQuantity(self) && !quantity(self).isLessThan(quantity('1Mi'))
                          message: not a whole amount of memory of at least 1Mi; write it as in 512Mi or 2Gi
                        - rule: '!self.matches(''^[0-9]+([kMGTPE]|[KMGTPE]i)?$'') || !isQuantity(self) || quantity(self).isLessThan(quantity(''8Pi''))'
                          message: more than any host has; write less than 8Pi, such as 2Gi
                volumes:
                  type: array
                  maxItems: 16
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys:
                    - name
                  description: 'Disks of the guest. A machine boots from the first one, or according to bootOrder. Default: none.'
                  items:
                    title: TemplateVolume
                    type: object
                    description: One disk.
                    required:
                      - name
                      - storageName
                      - size
                    properties:
                      name:
                        type: string
                        minLength: 1
                        maxLength: 32
                        description: Name of the volume; with the vmid it names the dataset (vm-<vmid>-<name>).
                        x-kubernetes-validations:
                          - rule: self.matches('^[a-z0-9]([a-z0-9-]*[a-z0-9])?$')
                            message: not a name for a volume; use lower-case letters, digits and inner hyphens
                      storageName:
                        type: string
                        minLength: 1
                        maxLength: 40
                        description: Name of a storage in Cluster.spec.storages. A change moves the volume there; see status.volumeMoves.
                        x-kubernetes-validations:
                          - rule: self.matches('^[a-z0-9]([a-z0-9-]*[a-z0-9])?$')
                            message: not the name of a storage; write one of Cluster.spec.storages, such as tank
                      size:
                        type: string
                        minLength: 1
                        maxLength: 24
                        description: Size with its unit, for example 8Gi, rounded up to a multiple of 512 bytes. It cannot shrink. Raise it to grow the volume, also while the guest runs.
                        x-kubernetes-validations:
                          - rule: self.matches('^[0-9]+([kMGTPE]|[KMGTPE]i)?$') && isQuantity(self) && !quantity(self).isLessThan(quantity('1Mi'))
                            message: not a whole size of at least 1Mi; write it as in 64Mi or 8Gi
                          - rule: '!self.matches(''^[0-9]+([kMGTPE]|[KMGTPE]i)?$'') || !isQuantity(self) || quantity(self).isLessThan(quantity(''8Pi''))'
                            message: more than a volume can have; write less than 8Pi, such as 8Gi
                      image:
                        type: string
                        minLength: 1
                        maxLength: 128
                        description: 'Name of a GuestImage, or else of a file in the image folder of the host. It becomes the content of the new volume, and is not read again. Default: machine.image for the volume to boot from; others start empty.'
                        x-kubernetes-validations:
                          - rule: self.matches('^[a-zA-Z0-9][a-zA-Z0-9_+.-]*$') && !self.contains('..')
                            message: not the name of an image; write a name such as debian-13, not a path
                      bootOrder:
                        type: integer
                        format: int32
                        minimum: 1
                        maximum: 100
                        description: 'Place in the order in which a machine tries its volumes to boot from, the lowest first. If one volume has it, those without it are not tried. Default: if no volume has it, the first one of the list is tried. A change takes effect at the next start.'
                      bus:
                        title: DiskBus
                        type: string
                        enum:
                          - VirtIO
                          - SCSI
                          - SATA
                        description: How a machine sees the disk. SCSI is virtio-scsi. SATA needs no driver in the guest, and is the slowest. Default VirtIO. A change takes effect at the next start.
                      readOnly:
                        type: boolean
                        description: A machine cannot write to the disk. Not for the bus SATA. Default false. A change takes effect at the next start.
                      mountPath:
                        type: string
                        maxLength: 160
                        description: 'Where a container sees the volume. Default: it is the container''s root.'
                        x-kubernetes-validations:
                          - rule: self.matches('^(/[.]?[a-zA-Z0-9_][a-zA-Z0-9_.@+-]*)+$')
                            message: not a path for a mount; write an absolute path of letters, digits and ._@+- without .. or a slash at the end, such as /srv/data
                          - rule: '!self.matches(''^/(dev|proc|sys)(/|$)'')'
                            message: LXC mounts /dev, /proc and /sys itself; choose another path
                      limits:
                        title: TemplateVolumeLimits
                        type: object
                        description: 'How fast a machine of the driver QEMU may use the disk. A change takes effect at once. Default: no limits.'
                        properties:
                          bandwidth:
                            type: string
                            maxLength: 24
                            description: 'Bytes read and written in a second, with the unit, for example 50M. Default: no limit.'
                            x-kubernetes-validations:
                              - rule: self.matches('^[0-9]+([kMG]|[KMG]i)?$') && isQuantity(self) && !quantity(self).isLessThan(quantity('100k')) && !quantity(self).isGreaterThan(quantity('1T'))
                                message: not a whole number of bytes in a second, from 100k to 1000G; write it as in 50M
                          readBandwidth:
                            type: string
                            maxLength: 24
                            description: 'Bytes read in a second. Default: no limit.'
                            x-kubernetes-validations:
                              - rule: self.matches('^[0-9]+([kMG]|[KMG]i)?$') && isQuantity(self) && !quantity(self).isLessThan(quantity('100k')) && !quantity(self).isGreaterThan(quantity('1T'))
                                message: not a whole number of bytes in a second, from 100k to 1000G; write it as in 50M
                          writeBandwidth:
                            type: string
                            maxLength: 24
                            description: 'Bytes written in a second. Default: no limit.'
                            x-kubernetes-validations:
                              - rule: self.matches('^[0-9]+([kMG]|[KMG]i)?$') && isQuantity(self) && !quantity(self).isLessThan(quantity('100k')) && !quantity(self).isGreaterThan(quantity('1T'))
                                message: not a whole number of bytes in a second, from 100k to 1000G; write it as in 50M
                          iops:
                            type: integer
                            format: int32
                            minimum: 1
                            maximum: 100000000
                            description: 'Reads and writes in a second. Default: no limit.'
                          readIops:
                            type: integer
                            format: int32
                            minimum: 1
                            maximum: 100000000
                            description: 'Reads in a second. Default: no limit.'
                          writeIops:
                            type: integer
                            format: int32
                            minimum: 1
                            maximum: 100000000
                            description: 'Writes in a second. Default: no limit.'
                      replicate:
                        type: boolean
                        description: Whether the ReplicationJobs of the guest take this volume along. Default true. Without effect on type Directory, which is never replicated.
                      ifMissing:
                        title: IfVolumeMissing
                        type: string
                        enum:
                          - Fail
                          - CreateEmpty
                        description: 'What happens on a node that lacks the volume''s newest data. Fail: the guest does not start there. CreateEmpty: it starts with an empty disk, which suits swap and caches with replicate: false. Default Fail.'
                machine:
                  title: TemplateMachine
                  type: object
                  description: A virtual machine.
                  properties:
                    image:
                      type: string
                      minLength: 1
                      maxLength: 128
                      description: 'Name of a GuestImage, or else of a file in the image folder of the host (/var/lib/quorate/images), never a path. It becomes the content of the volume that the machine boots from (see bootOrder), for example debian-12. Not read again after that. Default: none, the volume starts empty.'
                      x-kubernetes-validations:
                        - rule: self.matches('^[a-zA-Z0-9][a-zA-Z0-9_+.-]*$') && !self.contains('..')
                          message: not the name of a file in the image folder; write a name such as debian-12, not a path
                    kernel:
                      type: string
                      minLength: 1
                      maxLength: 128
                      description: 'Name of a file in the image folder of the host (/var/lib/quorate/images), never a path. Kernel to boot directly. Default: none, the machine boots from its first volume.'
                      x-kubernetes-validations:
                        - rule: self.matches('^[a-zA-Z0-9][a-zA-Z0-9_+.-]*$') && !self.contains('..')
                          message: not the name of a file in the image folder; write a name such as debian-12, not a path
                    initrd:
                      type: string
                      minLength: 1
                      maxLength: 128
                      description: 'Name of a file in the image folder of the host (/var/lib/quorate/images), never a path. Initial ramdisk for the kernel. Default: none.'
                      x-kubernetes-validations:
                        - rule: self.matches('^[a-zA-Z0-9][a-zA-Z0-9_+.-]*$') && !self.contains('..')
                          message: not the name of a file in the image folder; write a name such as debian-12, not a path
                    commandLine:
                      type: string
                      maxLength: 1024
                      description: 'Command line for the kernel. Default: console=ttyS0.'
                      x-kubernetes-validations:
                        - rule: self.matches('^[ -~]*$')
                          message: a kernel command line is one line of printable ASCII characters; remove the others
                    networks:
                      type: array
                      maxItems: 16
                      x-kubernetes-list-type: map
                      x-kubernetes-list-map-keys:
                        - name
                      description: 'Network interfaces. Default: none.'
                      items:
                        title: TemplateNetwork
                        type: object
                        description: One network interface.
                        required:
                          - name
                          - bridge
                        properties:
                          name:
                            type: string
                            minLength: 1
                            maxLength: 15
                            description: Name of the interface in this list, for example lan. The system in the machine does not see it.
                            x-kubernetes-validations:
                              - rule: self.matches('^[a-z0-9]([a-z0-9-]*[a-z0-9])?$')
                                message: not a name for an interface; use lower-case letters, digits and inner hyphens
                          bridge:
                            type: string
                            minLength: 1
                            maxLength: 15
                            description: Bridge of the host that it is plugged into, the same name on every node, for example br0.
                            x-kubernetes-validations:
                              - rule: self.matches('^[a-zA-Z0-9][a-zA-Z0-9_.-]*$')
                                message: not a bridge; write the name of a network interface of the host, such as br0
                              - rule: self != 'lo'
                                message: the loopback interface of the host is no bridge; write the name of one, such as br0
                          model:
                            title: NetworkCardModel
                            type: string
                            enum:
                              - VirtIO
                              - E1000e
                            description: The card that the machine sees. E1000e needs no virtio driver in the guest, and is slower. Default VirtIO.
                          slot:
                            type: integer
                            format: int32
                            minimum: 1
                            maximum: 31
                            description: 'The numbered PCI slot of the card, by which Linux names it: 18 gives ens18. Driver QEMU only. Default: the address in status.hardware, or a free one.'
                          limits:
                            title: TemplateNetworkLimits
                            type: object
                            description: 'How fast the guest may use the interface. A change takes effect at once. Default: no limits.'
                            properties:
                              bandwidth:
                                type: string
                                maxLength: 24
                                description: 'Bytes in a second, in each direction, with the unit, for example 10M. Default: no limit.'
                                x-kubernetes-validations:
                                  - rule: self.matches('^[0-9]+([kMG]|[KMG]i)?$') && isQuantity(self) && !quantity(self).isLessThan(quantity('100k')) && !quantity(self).isGreaterThan(quantity('1T'))
                                    message: not a whole number of bytes in a second, from 100k to 1000G; write it as in 50M
                          vlan:
                            type: integer
                            format: int32
                            minimum: 1
                            maximum: 4094
                            description: 'VLAN of the interface. The guest sees untagged frames. The bridge must have vlan_filtering on. Default: the bridge''s default VLAN.'
                          trunk:
                            type: array
                            minItems: 1
                            maxItems: 64
                            x-kubernetes-list-type: atomic
                            description: 'VLANs whose frames the guest sends and receives with their tags, for example ["10", "20-29"]. Untagged frames belong to vlan. The bridge must have vlan_filtering on. Driver QEMU only. Default: none.'
                            items:
                              type: string
                              maxLength: 9
                              description: One VLAN, or a range of them.
                              x-kubernetes-validations:
                                - rule: self.matches('^[1-9][0-9]{0,3}(-[1-9][0-9]{0,3})?$') && int(self.find('[0-9]+$')) <= 4094 && int(self.find('^[0-9]+')) <= int(self.find('[0-9]+$'))
                                  message: not a VLAN from 1 to 4094, or an ascending range; write it as in "10" or "20-29"
                          gateway:
                            type: string
                            maxLength: 45
                            description: 'The default gateway, set by cloud-init. Default: none.'
                            x-kubernetes-validations:
                              - rule: isIP(self)
                                message: not an IP address; write one such as 192.0.2.1
                    firmware:
                      title: MachineFirmware
                      type: string
                      enum:
                        - BIOS
                        - UEFI
                      description: With UEFI, the variables are a small volume beside the first one, and are replicated with it. Default BIOS.
                    secureBoot:
                      title: SecureBootSetting
                      type: string
                      enum:
                        - Enabled
                        - Disabled
                      description: Whether UEFI boots only what is signed with the keys of Microsoft or of the host's distribution. Each setting has its own UEFI variables. Default Disabled.
                    tpm:
                      title: TPMSetting
                      type: string
                      enum:
                        - Enabled
                        - Disabled
                      description: A TPM 2.0, run by swtpm. Its state is a small volume beside the first one, and is replicated with it. Default Disabled.
                    operatingSystem:
                      title: MachineOperatingSystem
                      type: string
                      enum:
                        - Linux
                        - Windows
                      description: Windows adds Hyper-V enlightenments, a clock in the host's local time, and a tablet as pointer. Default Linux.
                    cpuModel:
                      type: string
                      maxLength: 63
                      description: 'A CPU model of QEMU, as in ClusterNode.status.machines.cpuModels, or host. Default: the one in status.hardware, which for a new guest is the best that all nodes share.'
                      x-kubernetes-validations:
                        - rule: self.matches('^[A-Za-z0-9][A-Za-z0-9_.-]*$')
                          message: not a CPU model; write host, or one of ClusterNode.status.machines.cpuModels, such as Skylake-Server-v3
                    machineType:
                      type: string
                      maxLength: 63
                      description: 'A version of the q35 machine, as in ClusterNode.status.machines.machineTypes. Default: the one in status.hardware, which for a new guest is the newest that all nodes share.'
                      x-kubernetes-validations:
                        - rule: self.matches('^pc-q35-[a-z0-9.]+$')
                          message: not a machine type with a version; write one of ClusterNode.status.machines.machineTypes, such as pc-q35-7.2
                    cdDrives:
                      type: array
                      maxItems: 4
                      x-kubernetes-list-type: map
                      x-kubernetes-list-map-keys:
                        - name
                      description: 'CD drives. Default: none.'
                      items:
                        title: TemplateCDDrive
                        type: object
                        description: One CD drive.
                        required:
                          - name
                        properties:
                          name:
                            type: string
                            minLength: 1
                            maxLength: 32
                            description: Name of the drive in this list, for example installer.
                            x-kubernetes-validations:
                              - rule: self.matches('^[a-z0-9]([a-z0-9-]*[a-z0-9])?$')
                                message: not a name for a CD drive; use lower-case letters, digits and inner hyphens
                          image:
                            type: string
                            minLength: 1
                            maxLength: 128
                            description: 'Name of a GuestImage, or else of a file in the image folder of the host. Every node fetches it. Default: the drive is empty.'
                            x-kubernetes-validations:
                              - rule: self.matches('^[a-zA-Z0-9][a-zA-Z0-9_+.-]*$') && !self.contains('..')
                                message: not the name of an image; write a name such as debian-13-netinst, not a path
                          bootOrder:
                            type: integer
                            format: int32
                            minimum: 1
                            maximum: 100
                            description: 'Place in the boot order, which it shares with the volumes. Default: after the volumes, so an installer runs while the disk is empty.'
                    cloudInit:
                      title: TemplateCloudInit
                      type: object
                      description: 'Gives the machine a NoCloud seed disk, generated at each start. The instance id stays the same for the guest''s whole life. Addresses are set in networks. Default: no seed.'
                      properties:
                        user:
                          type: string
                          maxLength: 32
                          description: 'The user that gets the keys and the password, and may use sudo. Default: the image''s default user.'
                          x-kubernetes-validations:
                            - rule: self.matches('^[a-z_][a-z0-9_-]*$')
                              message: not a user name; use lower-case letters, digits, underscores and hyphens
                        sshKeys:
                          type: array
                          maxItems: 16
                          x-kubernetes-list-type: atomic
                          description: 'Public SSH keys of the user. Default: none.'
                          items:
                            type: string
                            maxLength: 4096
                            description: One public key, as a line of authorized_keys.
                            x-kubernetes-validations:
                              - rule: '!self.contains(''PRIVATE KEY'')'
                                message: this is a private key; give the public one, from the file that ends in .pub
                        nameservers:
                          type: array
                          maxItems: 4
                          x-kubernetes-list-type: atomic
                          description: 'DNS servers for interfaces with a static address. Default: none.'
                          items:
                            type: string
                            maxLength: 45
                            description: An IP address.
                            x-kubernetes-validations:
                              - rule: isIP(self)
                                message: not an IP address; write one such as 192.0.2.53
                        password:
                          title: TemplateSecretKey
                          type: object
                          description: 'The user''s password for the console, as plain text or as a crypt hash. Default: none.'
                          required:
                            - key
                            - secretName
                          properties:
                            secretName:
                              type: string
                              minLength: 1
                              maxLength: 253
                              description: Name of a Secret in the namespace of the guest. No default.
                              x-kubernetes-validations:
                                - rule: self.matches('^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$')
                                  message: not the name of a Secret; use lower-case letters, digits, dots and inner hyphens
                            key:
                              type: string
                              minLength: 1
                              maxLength: 253
                              description: The key in it that holds the text.
                        userData:
                          title: TemplateUserData
                          type: object
                          description: 'User data of cloud-init. The fields above apply too, unless it sets the same keys. Default: none.'
                          required:
                            - key
                          properties:
                            secretName:
                              type: string
                              minLength: 1
                              maxLength: 253
                              description: Name of a Secret in the namespace of the guest. No default.
                              x-kubernetes-validations:
                                - rule: self.matches('^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$')
                                  message: not the name of a Secret; use lower-case letters, digits, dots and inner hyphens
                            configMapName:
                              type: string
                              minLength: 1
                              maxLength: 253
                              description: Name of a ConfigMap in the namespace of the guest. No default.
                              x-kubernetes-validations:
                                - rule: self.matches('^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$')
                                  message: not the name of a ConfigMap; use lower-case letters, digits, dots and inner hyphens
                            key:
                              type: string
                              minLength: 1
                              maxLength: 253
                              description: The key in it that holds the text.
                        networkData:
                          title: TemplateNetworkData
                          type: object
                          description: 'Network configuration of cloud-init. It replaces the one that is generated from networks. Default: none.'
                          required:
                            - key
                          properties:
                            secretName:
                              type: string
                              minLength: 1
                              maxLength: 253
                              description: Name of a Secret in the namespace of the guest. No default.
                              x-kubernetes-validations:
                                - rule: self.matches('^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$')
                                  message: not the name of a Secret; use lower-case letters, digits, dots and inner hyphens
                            configMapName:
                              type: string
                              minLength: 1
                              maxLength: 253
                              description: Name of a ConfigMap in the namespace of the guest. No default.
                              x-kubernetes-validations:
                                - rule: self.matches('^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$')
                                  message: not the name of a ConfigMap; use lower-case letters, digits, dots and inner hyphens
                            key:
                              type: string
                              minLength: 1
                              maxLength: 253
                              description: The key in it that holds the text.
                    hotPlug:
                      title: HotPlugSetting
                      type: string
                      enum:
                        - Enabled
                        - Disabled
                      description: Whether network cards, and virtio and SCSI volumes, are added and removed while the machine runs. From its next start it has a SCSI controller and a PCI bridge for them. Driver QEMU only. Default Disabled.
                    freeze:
                      title: FreezeSetting
                      type: string
                      enum:
                        - Enabled
                        - Disabled
                      description: 'Whether the guest agent freezes the file systems for a snapshot. Disabled: snapshots are crash-consistent. Default Enabled.'
                    freezeTimeoutSeconds:
                      type: integer
                      format: int32
                      minimum: 1
                      maximum: 60
                      description: How long the guest agent may take to freeze the file systems for a snapshot. Default 1, or 10 with operatingSystem Windows. Databases may need more.
                    agent:
                      type: string
                      enum:
                        - Enabled
                        - Disabled
                      description: 'Whether the QEMU guest agent runs inside. Enabled: its file systems are frozen for the moment of a snapshot, its addresses are shown, its clock is corrected after a pause, and a stop asks it to shut down. Default Disabled. The machine gets the channel to its agent at its next start.'
                container:
                  title: TemplateContainer
                  type: object
                  description: A system container, run by LXC. Its root is the volume without a mountPath. Interfaces are added and removed while it runs. Other changes take effect at its next start.
                  properties:
                    image:
                      type: string
                      minLength: 1
                      maxLength: 128
                      description: 'Name of a GuestImage, or else of a file in the image folder of the host: a root file system as a tar archive. It is unpacked into the new root volume, and not read again. Default: none. Then the root comes from spec.source or from adopted disks, or is empty and does not start.'
                      x-kubernetes-validations:
                        - rule: self.matches('^[a-zA-Z0-9][a-zA-Z0-9_+.-]*$') && !self.contains('..')
                          message: not the name of an image; write a name such as debian-13, not a path
                    privileged:
                      type: boolean
                      description: Root in the container is root on the host, and can break out. Needs Cluster.spec.containers.allowPrivileged. Default false. Cannot change.
                    idMap:
                      type: array
                      minItems: 1
                      maxItems: 16
                      x-kubernetes-list-type: atomic
                      description: 'Which ids of the host the container''s users and groups have. Files are stored with these, on every node. Default: 65536 ids from 100000. Cannot change.'
                      items:
                        title: TemplateIdMapping
                        type: object
                        description: One range. Ranges must not overlap.
                        required:
                          - containerId
                          - hostId
                          - count
                        properties:
                          type:
                            title: IdType
                            type: string
                            enum:
                              - User
                              - Group
                            description: 'Which ids it maps. Default: both.'
                          containerId:
                            type: integer
                            format: int32
                            minimum: 0
                            maximum: 1000000000
                            description: The first id in the container.
                          hostId:
                            type: integer
                            format: int32
                            minimum: 1
                            maximum: 1000000000
                            description: The first id on the host.
                          count:
                            type: integer
                            format: int32
                            minimum: 1
                            maximum: 1000000000
                            description: How many ids.
                    nesting:
                      type: boolean
                      description: Lets the container create containers and sandboxes, as Docker and many units of systemd do. Default false.
                    keyctl:
                      type: boolean
                      description: Allows the system call keyctl, which Docker needs. Default false.
                    swap:
                      type: string
                      maxLength: 24
                      description: 'Swap of the host that it may use beside its memory, for example 512Mi. Default: none.'
                      x-kubernetes-validations:
                        - rule: self.matches('^[0-9]{1,6}([kMG]|[KMG]i)$')
                          message: not a whole amount of memory; write it as in 512Mi or 2Gi
                    nameservers:
                      type: array
                      maxItems: 4
                      x-kubernetes-list-type: atomic
                      description: 'DNS servers. With them, /etc/resolv.conf is replaced at each start. Default: those of the image or of DHCP.'
                      items:
                        type: string
                        maxLength: 45
                        description: An IP address.
                        x-kubernetes-validations:
                          - rule: isIP(self)
                            message: not an IP address; write one such as 192.0.2.53
                    searchDomains:
                      type: array
                      maxItems: 6
                      x-kubernetes-list-type: atomic
                      description: 'Domains in which short names are looked up, beside nameservers. Default: none.'
                      items:
                        type: string
                        maxLength: 253
                        description: A domain.
                        x-kubernetes-validations:
                          - rule: self.matches('^[a-zA-Z0-9]([a-zA-Z0-9.-]*[a-zA-Z0-9])?$')
                            message: not a domain; write one such as example.org
                    sshKeys:
                      type: array
                      maxItems: 16
                      x-kubernetes-list-type: atomic
                      description: 'Public SSH keys of root. Keys that were added inside stay. Default: none.'
                      items:
                        type: string
                        maxLength: 4096
                        description: One public key, as a line of authorized_keys.
                        x-kubernetes-validations:
                          - rule: '!self.contains(''PRIVATE KEY'')'
                            message: this is a private key; give the public one, from the file that ends in .pub
                    networks:
                      type: array
                      maxItems: 16
                      x-kubernetes-list-type: map
                      x-kubernetes-list-map-keys:
                        - name
                      description: 'Network interfaces. Default: none.'
                      items:
                        title: TemplateContainerNetwork
                        type: object
                        description: One network interface.
                        required:
                          - name
                          - bridge
                        properties:
                          name:
                            type: string
                            minLength: 1
                            maxLength: 15
                            description: Name of the interface in the container, for example eth0.
                            x-kubernetes-validations:
                              - rule: self.matches('^[a-z]([a-z0-9-]*[a-z0-9])?$') && self != 'lo'
                                message: not a name for an interface; write one such as eth0
                          bridge:
                            type: string
                            minLength: 1
                            maxLength: 15
                            description: Bridge of the host that it is plugged into, the same name on every node, for example br0.
                            x-kubernetes-validations:
                              - rule: self.matches('^[a-zA-Z0-9][a-zA-Z0-9_.-]*$')
                                message: not a bridge; write the name of a network interface of the host, such as br0
                              - rule: self != 'lo'
                                message: the loopback interface of the host is no bridge; write the name of one, such as br0
                          vlan:
                            type: integer
                            format: int32
                            minimum: 1
                            maximum: 4094
                            description: 'VLAN of the interface. The guest sees untagged frames. The bridge must have vlan_filtering on. Default: the bridge''s default VLAN.'
                          gateway:
                            type: string
                            maxLength: 45
                            description: 'The default gateway for IPv4. Default: none.'
                            x-kubernetes-validations:
                              - rule: isIP(self) && !self.contains(':')
                                message: not an IPv4 address; write one such as 192.0.2.1
                          ipv6Gateway:
                            type: string
                            maxLength: 45
                            description: 'The default gateway for IPv6. Default: none.'
                            x-kubernetes-validations:
                              - rule: isIP(self) && self.contains(':')
                                message: not an IPv6 address; write one such as 2001:db8::1
                          limits:
                            title: TemplateContainerNetworkLimits
                            type: object
                            description: 'How fast the guest may use the interface. A change takes effect at once. Default: no limits.'
                            properties:
                              bandwidth:
                                type: string
                                maxLength: 24
                                description: 'Bytes in a second, in each direction, with the unit, for example 10M. Default: no limit.'
                                x-kubernetes-validations:
                                  - rule: self.matches('^[0-9]+([kMG]|[KMG]i)?$') && isQuantity(self) && !quantity(self).isLessThan(quantity('100k')) && !quantity(self).isGreaterThan(quantity('1T'))
                                    message: not a whole number of bytes in a second, from 100k to 1000G; write it as in 50M
                          dhcp:
                            type: boolean
                            description: Whether it asks for an IPv4 address if it has no static one. With false and no address, its configuration is left to the container. Default true.
                    hostFolders:
                      type: array
                      maxItems: 16
                      x-kubernetes-list-type: map
                      x-kubernetes-list-map-keys:
                        - name
                      description: 'Folders of the host that it sees. They are in no copy, snapshot or backup. Default: none.'
                      items:
                        title: TemplateHostFolder
                        type: object
                        description: One folder.
                        required:
                          - name
                          - hostPath
                          - mountPath
                        properties:
                          name:
                            type: string
                            minLength: 1
                            maxLength: 32
                            description: Name of the folder in this list, for example films.
                            x-kubernetes-validations:
                              - rule: self.matches('^[a-z0-9]([a-z0-9-]*[a-z0-9])?$')
                                message: not a name for a folder; use lower-case letters, digits and inner hyphens
                          hostPath:
                            type: string
                            maxLength: 160
                            description: A path of Cluster.spec.containers.hostFolders.
                            x-kubernetes-validations:
                              - rule: self.matches('^(/[.]?[a-zA-Z0-9_][a-zA-Z0-9_.@+-]*)+$')
                                message: not a path for a mount; write an absolute path of letters, digits and ._@+- without .. or a slash at the end, such as /srv/films
                          mountPath:
                            type: string
                            maxLength: 160
                            description: Where the container sees it.
                            x-kubernetes-validations:
                              - rule: self.matches('^(/[.]?[a-zA-Z0-9_][a-zA-Z0-9_.@+-]*)+$')
                                message: not a path for a mount; write an absolute path of letters, digits and ._@+- without .. or a slash at the end, such as /srv/data
                              - rule: '!self.matches(''^/(dev|proc|sys)(/|$)'')'
                                message: LXC mounts /dev, /proc and /sys itself; choose another path
                          readOnly:
                            type: boolean
                            description: Whether the container may only read it. Default false.
                    config:
                      type: string
                      minLength: 1
                      maxLength: 128
                      description: 'Name of a file in the image folder of the host (/var/lib/quorate/images), never a path. Further configuration of LXC, such as devices. It is read last. Default: none.'
                      x-kubernetes-validations:
                        - rule: self.matches('^[a-zA-Z0-9][a-zA-Z0-9_+.-]*$') && !self.contains('..')
                          message: not the name of a file; put the lines into a file in /var/lib/quorate/images of each host, and write its name, such as gpu.conf
                readinessProbe:
                  title: TemplateReadinessProbe
                  type: object
                  description: 'Checks whether a running guest serves. Until it succeeds, the condition Ready is False. It never restarts or moves the guest. Default: none, a guest that runs is Ready.'
                  required:
                    - type
                  properties:
                    type:
                      title: GuestProbeType
                      type: string
                      enum:
                        - TCP
                        - GuestAgent
                      description: 'TCP: the guest''s host can connect to the port. GuestAgent: the QEMU guest agent answers.'
                    port:
                      type: integer
                      format: int32
                      minimum: 1
                      maximum: 65535
                      description: The TCP port. No default.
                    address:
                      type: string
                      maxLength: 45
                      description: 'The IP address to connect to. Default: the first of status.addresses for a machine, 127.0.0.1 for a service.'
                      x-kubernetes-validations:
                        - rule: isIP(self)
                          message: not an IP address; write one such as 192.0.2.10
                    periodSeconds:
                      type: integer
                      format: int32
                      minimum: 1
                      maximum: 3600
                      description: Seconds between two probes. Default 5.
                    failureThreshold:
                      type: integer
                      format: int32
                      minimum: 1
                      maximum: 100
                      description: After so many failures in a row, a guest that was Ready is not. Default 3.
              # End
            status:
              title: GuestTemplateStatus
              type: object
              default: { observedGeneration: -1 }
              description: Written by the templates controller.
              properties:
                observedGeneration:
                  type: integer
                  format: int64
                  description: The metadata.generation of the spec that this status answers.
                guests:
                  type: integer
                  format: int32
                  description: Guests that were made from a template of this name.
                conditions:
                  type: array
                  maxItems: 32
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys: [type]
                  description: "Current conditions: Ready (the Cluster has its storages)."
                  items:
                    title: Condition
                    type: object
                    required: [type, status, reason, message, lastTransitionTime]
                    description: One condition.
                    properties:
                      type:
                        type: string
                        minLength: 1
                        maxLength: 63
                        description: Which condition.
                      status:
                        type: string
                        enum: ["True", "False", Unknown]
                        description: Whether it holds.
                      observedGeneration:
                        type: integer
                        format: int64
                        minimum: 0
                        description: The metadata.generation for which it was found.
                      lastTransitionTime:
                        type: string
                        format: date-time
                        description: When its status last changed.
                      reason:
                        type: string
                        minLength: 1
                        maxLength: 63
                        description: Machine-readable reason, in CamelCase.
                      message:
                        type: string
                        maxLength: 4096
                        description: Why, and what to do, for people.
