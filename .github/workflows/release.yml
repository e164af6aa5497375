# Builds the artifacts for a version tag, and attaches them to a draft release that a maintainer then publishes.
name: Release

on:
  push:
    tags: ["v[0-9]*"]

permissions:
  contents: read

jobs:
  ci:
    uses: ./.github/workflows/ci.yml
    with:
      tier: all

  build:
    runs-on: ubuntu-24.04
    # The Debian and RPM packages need at least the glibc that they are built with.
    container: rust:1.95-bookworm
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - run: git config --global safe.directory "$GITHUB_WORKSPACE"
      - run: packaging/install-tools.sh
      - run: packaging/release.sh "$GITHUB_REF_NAME"
      - uses: actions/upload-artifact@043fb46d1a93c77aae656e7c1c64a875d1fc6a0a # v7.0.1
        with:
          name: release
          path: target/packages/release-*/*
          if-no-files-found: error

  # The only job that may write to the repository. It runs none of the project's code or dependencies.
  draft:
    needs: [ci, build]
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          name: release
      - name: Verify the checksums and create the draft
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: |
          cd "release-${GITHUB_REF_NAME#v}"
          sha256sum --check --strict SHA256SUMS
          gh release create "$GITHUB_REF_NAME" --draft --verify-tag --title "vrrpd ${GITHUB_REF_NAME#v}" --generate-notes ./*
