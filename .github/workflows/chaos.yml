# Runs the long tests once a week: docs/testing.md
name: chaos
on:
  schedule:
    - cron: "17 2 * * 6"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  chaos:
    strategy:
      fail-fast: false
      matrix:
        target: [chaos PART=1/2, chaos PART=2/2, test-release, test-cluster NEWEST=1]
    uses: ./.github/workflows/lab.yml
    with:
      target: ${{ matrix.target }}
      minutes: 300
