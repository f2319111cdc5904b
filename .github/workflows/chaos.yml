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
      # A job may take six hours.
      matrix:
        part: [1, 2, 3, 4]
    uses: ./.github/workflows/lab.yml
    with:
      target: chaos PART=${{ matrix.part }}/4
      minutes: 360
