# Runs a target of the Makefile where the lab works: as root on Debian 12, in a container that can create namespaces.
name: lab
on:
  workflow_call:
    inputs:
      target: {type: string, required: true}
      minutes: {type: number, required: true}

jobs:
  make:
    runs-on: ubuntu-latest
    timeout-minutes: ${{ inputs.minutes }}
    container:
      image: rust:bookworm
      # The lab's overlays cannot be on the container's own.
      options: --privileged --cgroupns=host --volume /var/cache/kup-lab
    steps:
      - uses: actions/checkout@v4
        with:
          # tests/released builds an earlier commit.
          fetch-depth: 0

      - run: git config --global --add safe.directory "$PWD"

      - run: make ${{ inputs.target }}
