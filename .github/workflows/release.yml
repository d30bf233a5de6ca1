# Publishes a release when a tag such as v0.3.0 is pushed: the images to REGISTRY/OWNER, the charts to REGISTRY/OWNER/charts, and the
# files of ./dev package as a GitHub release. OWNER is the repository's owner. Set the repository variable REGISTRY to the host name of
# GitHub's container registry. After the first release, check in the settings of the six packages that they are public.
# ./dev tidy checks this workflow with actionlint, but it has not run on GitHub yet.
name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

concurrency:
  group: release-${{ github.ref }}

defaults:
  run:
    shell: bash

env:
  REGISTRY: ${{ vars.REGISTRY }}

jobs:
  version:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false

      - run: .ci/release_notes.sh "$GITHUB_REF_NAME"

      - name: Check that the registry is configured
        run: |
          : "${REGISTRY:?set the repository variable REGISTRY to the host name of the GitHub container registry}"

  gate:
    needs: version
    uses: ./.github/workflows/gate.yml

  nightly:
    needs: version
    uses: ./.github/workflows/nightly.yml
    with:
      tier: release

  package:
    needs: version
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0
          persist-credentials: false

      # Published files are compiled from the sources alone.
      - uses: ./.github/actions/debian
        with:
          cache: "false"

      - name: Build the packages for amd64 and arm64, and test them
        run: sudo .ci/debian.sh ./dev package test
        timeout-minutes: 210

      - uses: actions/upload-artifact@v7
        with:
          name: package
          path: build/package
          if-no-files-found: error
          compression-level: 0
          retention-days: 14
          overwrite: true

      - name: Make the logs readable
        if: failure()
        run: sudo chmod -R a+rX build/log

      - uses: actions/upload-artifact@v7
        if: failure()
        with:
          name: logs-package
          path: build/log
          retention-days: 14
          overwrite: true

  # Only this job can write. It builds nothing, and uses the runner's skopeo, helm and gh.
  publish:
    needs: [gate, nightly, package]
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write
      packages: write
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false

      - uses: actions/download-artifact@v8
        with:
          name: package
          path: build/package

      - name: Push the images and charts
        run: |
          docker login "$REGISTRY" --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
          ./dev package push "$REGISTRY/${GITHUB_REPOSITORY_OWNER,,}"
        env:
          TOKEN: ${{ github.token }}

      - name: Create the release
        run: |
          .ci/release_notes.sh "$GITHUB_REF_NAME" >"$RUNNER_TEMP/notes.md"
          gh release create "$GITHUB_REF_NAME" --verify-tag --title "Fairlead ${GITHUB_REF_NAME#v}" --notes-file "$RUNNER_TEMP/notes.md" \
            build/package/*
        env:
          GH_TOKEN: ${{ github.token }}
