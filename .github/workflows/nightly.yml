name: Nightly search

on:
  schedule:
    - cron: "17 1 * * *"
  workflow_dispatch:
    inputs:
      for:
        description: How long to search
        default: 5h

permissions:
  contents: read

concurrency: nightly # Each search continues the one before it.

jobs:
  search:
    runs-on: ubuntu-latest
    timeout-minutes: 360
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-go@v6
        with:
          go-version: 1.27.5 # Seeded runs would otherwise download this release.
      - uses: actions/cache/restore@v4
        with:
          path: .nova/fuzz
          key: fuzz-${{ github.run_id }}-${{ github.run_attempt }}
          restore-keys: fuzz-
      - run: make hunt FOR="$FOR"
        timeout-minutes: 345 # Leaves time for the steps below.
        env:
          FOR: ${{ inputs.for || '5h' }}
      - if: always() && hashFiles('.nova/fuzz/search.json') != ''
        uses: actions/cache/save@v4
        with:
          path: .nova/fuzz
          key: fuzz-${{ github.run_id }}-${{ github.run_attempt }}
      - if: always()
        uses: actions/upload-artifact@v4
        with:
          name: records
          path: .nova/fuzz
          include-hidden-files: true
          overwrite: true
