# Runs .ci/run for every change. ./dev tidy checks this workflow with actionlint, but it has not run on GitHub yet.
name: Gate

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

concurrency:
  group: gate-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  gate:
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # The linters compare with the first release.
          persist-credentials: false

      - id: debian
        uses: ./.github/actions/debian

      # The limit of a step is lower than that of its job, so that the logs of a hanging test are uploaded.
      - run: sudo .ci/debian.sh .ci/run
        timeout-minutes: 210

      - name: Make the logs readable
        if: failure()
        run: sudo chmod -R a+rX build/log

      - uses: actions/upload-artifact@v7
        if: failure()
        with:
          name: logs-gate
          path: build/log
          retention-days: 14
          overwrite: true

      # A repository has 10 GB of caches, and all branches can read those of main. Debian trees and Go's own caches are left out.
      - name: Pack the cache
        id: pack
        if: ${{ !cancelled() && github.ref == 'refs/heads/main' }}
        run: |
          sudo .ci/debian.sh ccache --max-size 2G --cleanup
          # shellcheck disable=SC2024 # The runner's user must own the archive.
          sudo .ci/debian.sh tar -C /root -c --exclude='.cache/fairlead/debian-*' .cache/ccache .cache/fairlead >"$RUNNER_TEMP/debian-cache.tar"

      - uses: actions/cache/save@v5
        if: ${{ !cancelled() && steps.pack.outcome == 'success' }}
        with:
          path: ${{ runner.temp }}/debian-cache.tar
          key: ${{ steps.debian.outputs.cache-key }}
