# Runs the tests for each pull request: docs/testing.md
name: test
on:
  pull_request:
  push:
    branches: [main]

permissions:
  contents: read

concurrency:
  group: test-${{ github.ref }}
  cancel-in-progress: true

jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        target: [check, test, test-api, test-cluster]
    uses: ./.github/workflows/lab.yml
    with:
      target: ${{ matrix.target }}
      minutes: 60
