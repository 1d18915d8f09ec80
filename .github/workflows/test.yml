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
jobs:
  # One job runs all lanes, because they share one build.
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 150
    container:
      image: rust:1.95.0-bookworm
      # The fault tests need network namespaces and loop devices.
      options: --init --privileged --volume /dev:/dev
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/setup
      - run: make test
  macos:
    runs-on: macos-15
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: make smoke
