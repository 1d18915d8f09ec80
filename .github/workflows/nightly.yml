# Untried: see "Hosted workflows" in CONTRIBUTING.md.
name: Nightly
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  advisories:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    container: rust:1.100.1-bookworm
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/setup
      - run: make advisories
  long:
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    strategy:
      fail-fast: false
      matrix:
        part: [sim, chaos, power, kill, compat, roll, differential, properties, search, fuzz, sdk-packages]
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
      - run: make nightly PART=${{ matrix.part }} RUN=${{ github.run_number }}
      - uses: actions/upload-artifact@v4
        if: ${{ !cancelled() }}
        with:
          name: ${{ matrix.part }}
          path: docs/runs/${{ matrix.part }}.json
