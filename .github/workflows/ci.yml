name: CI

on:
  push:
  pull_request:
  schedule:
    - cron: "47 0 * * *"

permissions:
  contents: read

concurrency:
  # Each commit of a branch has a group of its own, because a group keeps only its newest pending run.
  group: ci-${{ github.event_name }}-${{ github.event_name == 'pull_request' && github.ref || github.run_id }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  ci:
    runs-on: ubuntu-latest
    timeout-minutes: ${{ github.event_name == 'schedule' && 360 || 120 }}
    container:
      # .ci/run installs Debian's packages as root. Seeded runs would otherwise download this release of Go.
      image: golang:1.27.5-bookworm
      options: --init --shm-size 1g --privileged # The soak tests mount disks and make network namespaces.
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # The linter and some tests need earlier releases.
      - uses: actions/setup-node@v5
        with:
          node-version: 26
      - uses: actions/cache@v4
        with:
          path: |
            ~/.cache
            /go/pkg/mod
          key: ci-${{ hashFiles('go.sum', '.ci/lint') }}
      - uses: mamba-org/setup-micromamba@v2 # It installs proxies and SeaweedFS.
      - if: github.event_name == 'schedule'
        uses: actions/cache/restore@v4
        with:
          path: |
            ~/.cache/go-build/fuzz
            .nova/soak
          key: soak-${{ github.run_id }}-${{ github.run_attempt }}
          restore-keys: soak-
      - run: git config --global --add safe.directory '*' # The checkout belongs to the runner's user.
      - run: ${{ github.event_name == 'schedule' && 'make soak FOR=4h' || '.ci/run' }}
        timeout-minutes: 345 # Leaves time to save the round.
      - if: always() && github.event_name == 'schedule'
        uses: actions/cache/save@v4
        with:
          path: |
            ~/.cache/go-build/fuzz
            .nova/soak
          key: soak-${{ github.run_id }}-${{ github.run_attempt }}
      - if: failure() && github.event_name == 'schedule'
        uses: actions/upload-artifact@v4
        with:
          name: soak
          path: .nova/soak
          include-hidden-files: true
