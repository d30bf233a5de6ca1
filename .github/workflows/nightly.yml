# Runs each part of the daily tier, or of the release tier, as a job.
# ./dev tidy checks this workflow with actionlint, but it has not run on GitHub yet.
name: Nightly

on:
  schedule:
    - cron: "17 1 * * *" # GitHub delays or drops runs that are scheduled at the full hour.
  workflow_dispatch:
    inputs:
      tier:
        type: choice
        options: [daily, release]
        default: daily
  workflow_call:
    inputs:
      tier:
        type: string
        required: true

permissions:
  contents: read

concurrency:
  group: nightly-${{ inputs.tier || 'daily' }}-${{ github.ref }}

defaults:
  run:
    shell: bash # This enables pipefail.

jobs:
  list:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    outputs:
      parts: ${{ steps.list.outputs.parts }}
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false

      - id: list
        run: |
          options=(--list)
          [ "$TIER" = release ] || options+=(--daily)
          parts=$(./dev nightly "${options[@]}" | jq --raw-input --null-input --compact-output '[inputs]')
          echo "parts=$parts" >>"$GITHUB_OUTPUT"
        env:
          TIER: ${{ inputs.tier }}

  part:
    name: ${{ matrix.part }}
    needs: list
    runs-on: ubuntu-24.04
    timeout-minutes: 360 # GitHub's limit
    strategy:
      fail-fast: false
      max-parallel: 10 # This leaves runners for the gate.
      matrix:
        # Jobs are created in the order of tools/dev/parts.sh.
        part: ${{ fromJSON(needs.list.outputs.parts) }}
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0
          persist-credentials: false

      - uses: ./.github/actions/debian

      - name: Install micromamba, which some parts need
        run: |
          "$CONDA/bin/conda" create --yes --override-channels --channel conda-forge --prefix "$RUNNER_TEMP/mamba" micromamba=2.9.0
          tar -C "$RUNNER_TEMP/mamba" -c bin/micromamba | sudo .ci/debian.sh tar -C /usr/local -x --no-same-owner

      - run: sudo .ci/debian.sh ./dev nightly "$PART"
        timeout-minutes: 330
        env:
          PART: ${{ matrix.part }}

      - name: Make the logs readable
        if: failure()
        run: sudo chmod -R a+rX build/log

      - uses: actions/upload-artifact@v7
        if: failure()
        with:
          name: logs-nightly-${{ matrix.part }}
          path: build/log
          retention-days: 14
          overwrite: true
