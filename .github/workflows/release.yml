# Builds the packages of a version when its tag is pushed, and attaches them to a release: docs/releasing.md
name: release
on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  build:
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v4
      - name: Check that the tag is the version
        run: grep -qx "version = \"${GITHUB_REF_NAME#v}\"" Cargo.toml
      - uses: mamba-org/setup-micromamba@v2
      - name: Build the packages
        env:
          KEY: ${{ secrets.SIGN_KEY }}
        run: |
          if [ -n "$KEY" ]; then (umask 077; printf '%s\n' "$KEY" >"$RUNNER_TEMP/key"); fi
          PATH=$HOME/micromamba-bin:$PATH make dist SIGN_KEY="${KEY:+$RUNNER_TEMP/key}"
      - uses: actions/upload-artifact@v4
        with: {name: dist, path: target/dist}

  # The program for macOS is built on Linux, and runs here for the first time.
  try:
    needs: build
    strategy:
      matrix:
        include:
          - {runner: macos-latest, platform: aarch64-macos}
          - {runner: ubuntu-24.04-arm, platform: aarch64-linux}
    runs-on: ${{ matrix.runner }}
    steps:
      - uses: actions/checkout@v4
      - uses: actions/download-artifact@v4
        with: {name: dist, path: dist}
      - run: packaging/try dist/kup-play-*-${{ matrix.platform }}.tar.gz

  publish:
    needs: try
    runs-on: ubuntu-latest
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v4
      - uses: actions/download-artifact@v4
        with: {name: dist, path: dist}
      - env:
          GH_TOKEN: ${{ github.token }}
        run: |
          packaging/notes "${GITHUB_REF_NAME#v}" >"$RUNNER_TEMP/notes.md"
          gh release create "$GITHUB_REF_NAME" dist/* --verify-tag --title "$GITHUB_REF_NAME" \
            --notes-file "$RUNNER_TEMP/notes.md"
