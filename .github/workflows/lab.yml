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
      # The lab's overlays cannot be on the container's own. It loads br_netfilter from the runner's modules.
      options: --privileged --cgroupns=host --volume /var/cache/kup-lab --volume /lib/modules:/lib/modules:ro
    steps:
      - uses: actions/checkout@v4
        with:
          # tests/released builds an earlier commit.
          fetch-depth: 0

      - run: git config --global --add safe.directory "$PWD"

      - run: rustup component add clippy rustfmt
        if: inputs.target == 'check'

      # tests/install would compile it.
      - uses: taiki-e/install-action@nextest

      - uses: Swatinem/rust-cache@v2
        with:
          key: ${{ inputs.target }}

      - name: Keep Kubernetes and the root of Debian
        if: inputs.target != 'check' && inputs.target != 'test'
        uses: actions/cache@v4
        with:
          path: |
            /var/cache/kup-lab/pinned
            /var/cache/kup-lab/bookworm-*
          key: lab-${{ inputs.target }}-${{ hashFiles('tests/lab/lib/download.sh', 'tests/lab/lib/base.sh') }}

      - run: make deps ${{ inputs.target }}

      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: scenarios-${{ hashFiles('target/scenarios/results.tsv') }}
          path: target/scenarios
          if-no-files-found: ignore
