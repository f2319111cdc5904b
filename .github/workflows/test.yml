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
    uses: ./.github/workflows/lab.yml
    with: {target: --keep-going check test test-api test-cluster, minutes: 90}
