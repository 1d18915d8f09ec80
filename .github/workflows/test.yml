# Untried: see "Hosted workflows" in CONTRIBUTING.md.
name: Test
on:
  push:
    branches: [main]
  pull_request:
  workflow_call:
permissions:
  contents: read
concurrency:
  group: test-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}
env:
  ORBIT_ARCHIVE: /tmp/archive/tests.tar.zst
jobs:
  check:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container: rust:1.100.1-bookworm
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/setup
        with:
          cache: check
      - run: make check
      - name: Keep only dependencies for the cache
        run: cargo clean --workspace --profile checked --target-dir "$ORBIT_CACHE/target"
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container: rust:1.100.1-bookworm
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/setup
        with:
          cache: build
      - run: mkdir /tmp/archive && make test LANE=first
      - uses: actions/upload-artifact@v4
        with:
          name: tests
          path: /tmp/archive
          compression-level: 0
          retention-days: 1
          if-no-files-found: error
      - name: Keep only dependencies for the cache
        run: cargo clean --workspace --profile checked --target-dir "$ORBIT_CACHE/target"
  test:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        lane: [compute, alone, faults, clients]
    container:
      image: rust:1.100.1-bookworm
      # The fault tests need network namespaces and loop devices.
      options: --init --privileged --volume /dev:/dev
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/setup
      - uses: actions/download-artifact@v4
        with:
          name: tests
          path: /tmp/archive
      - run: make test LANE=${{ matrix.lane }}
  macos:
    runs-on: macos-15
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: make smoke
