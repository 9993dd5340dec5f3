# Runs make on what a lab needs: Debian 12, root, and this machine's devices.
name: make

on:
  workflow_call:
    inputs:
      arguments:
        description: Targets and variables, separated by spaces
        type: string
        required: true
      artifact:
        description: A folder below build/ to upload
        type: string
        default: ""

permissions:
  contents: read

jobs:
  make:
    runs-on: ubuntu-24.04
    container:
      image: golang:1.27-bookworm
      options: --privileged --init --cgroupns=host --tmpfs /dev/shm:exec
      volumes:
        - /dev:/dev
        # The hosts' overlays cannot lie on the container's overlay.
        - /mnt/quorate:/cache
    env:
      QUORATE_CACHE: /cache
    steps:
      - uses: actions/checkout@de0fac2e4500dabe0009e67214ff5f5447ce83dd # v6.0.2
        with:
          # The upgrade tests check out earlier releases.
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-node@6044e13b5dc448c55e2357c09f80417699197238 # v6.2.0
        with:
          node-version: 26
          package-manager-cache: false
      - uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - name: Prepare the container
        run: git config --global safe.directory "$PWD" && apt-get update
      - name: make ${{ inputs.arguments }}
        run: echo "$ARGUMENTS" | xargs make
        env:
          ARGUMENTS: ${{ inputs.arguments }}
      - if: ${{ !cancelled() && inputs.artifact != '' }}
        uses: actions/upload-artifact@b7c566a772e6b6bfb58ed0dc250532a479d7789f # v6
        with:
          name: ${{ inputs.artifact }}
          path: build/${{ inputs.artifact }}
