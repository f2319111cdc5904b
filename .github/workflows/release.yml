# Builds the packages of a version when its tag is pushed, and attaches them to a release: docs/releasing.md
name: release
on:
  push:
    tags: ["v*"]

permissions:
  contents: write

jobs:
  release:
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v4

      - name: Check that the tag is the version
        run: grep -qx "version = \"${GITHUB_REF_NAME#v}\"" Cargo.toml

      - name: Install the tools for packages
        run: sudo apt-get update -q && sudo apt-get install -q -y busybox-static rpm umoci zopfli

      - name: Build the packages
        env:
          KEY: ${{ secrets.SIGN_KEY }}
        run: |
          if [ -n "$KEY" ]; then (umask 077; printf '%s\n' "$KEY" >"$RUNNER_TEMP/key"); fi
          make dist SIGN_KEY="${KEY:+$RUNNER_TEMP/key}"

      - name: Publish the release
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          packaging/notes "${GITHUB_REF_NAME#v}" >"$RUNNER_TEMP/notes.md"
          gh release create "$GITHUB_REF_NAME" target/dist/* --verify-tag --title "$GITHUB_REF_NAME" \
            --notes-file "$RUNNER_TEMP/notes.md"
