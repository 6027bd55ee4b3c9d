name: check

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: check-${{ github.ref }}
  cancel-in-progress: true

jobs:
  check:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        node: [26]
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v7
        with:
          node-version: ${{ matrix.node }}
          cache: npm
      # Other people's clients are built and run against ours.
      - uses: actions/setup-go@v7
        with:
          go-version-file: clients/go/go.mod
          cache-dependency-path: interop/go/go.sum
      - uses: actions/setup-python@v7
        with:
          python-version-file: .python-version
      # The README's commands are tested in a user namespace, which Ubuntu restricts by default.
      - run: sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0
      # It installs the remaining tools with sudo.
      - run: .ci/run
