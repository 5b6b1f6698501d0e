name: CI

on:
  push:
  pull_request:
  schedule:
    - cron: "47 0 * * *"

permissions:
  contents: read

concurrency:
  group: ci-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  ci:
    runs-on: ubuntu-latest
    timeout-minutes: 120
    container:
      # .ci/run installs Debian's packages as root. Host seeds need this release of Go.
      image: golang:1.26.8-bookworm
      options: --init --shm-size 1g
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # The linter and make compat compare with releases.
      - uses: actions/setup-node@v5
        with:
          node-version: 20
      - uses: actions/cache@v4
        with:
          path: |
            ~/.cache
            /go/pkg/mod
          key: ci-${{ hashFiles('go.sum', '.ci/lint') }}
      - run: git config --global --add safe.directory '*' # The checkout belongs to the runner's user.
      - run: .ci/run ${{ github.event_name == 'schedule' && 'nightly' || '' }}
