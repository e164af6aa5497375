# The checks for every change. The commands are in .justfile and tests/run.sh, so they also run locally.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  # Advisories and Debian's packages change without a commit.
  schedule:
    - cron: "17 4 * * 1"
  workflow_call:
    inputs:
      tier:
        description: The argument of tests/run.sh
        type: string
        required: true

permissions:
  contents: read

concurrency:
  group: ci-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

env:
  CARGO_INCREMENTAL: "0"
  PROPTEST_RNG_SEED: "1"

jobs:
  check:
    name: ${{ matrix.recipe }}
    runs-on: ubuntu-24.04
    # A fixed Rust version, so that a new clippy lint fails no unrelated change.
    container: rust:1.95-bookworm
    timeout-minutes: 30
    strategy:
      fail-fast: false
      matrix:
        recipe: [check-format, clippy, rustdoc, msrv, deny]
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: taiki-e/install-action@cb33e69fad06166ca28a42b2575e4dadabf62ee8 # v2.85.8
        with:
          tool: just,cargo-deny
      - run: rustup component add clippy rustfmt
      - run: just ${{ matrix.recipe }}

  scripts:
    name: actionlint, shellcheck, ruff and mypy
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: taiki-e/install-action@cb33e69fad06166ca28a42b2575e4dadabf62ee8 # v2.85.8
        with:
          tool: just
      # The recipe would need root to install these.
      - run: sudo apt-get update && sudo apt-get install --yes --no-install-recommends shellcheck mypy python3-venv
      - run: GOBIN=$HOME/.cargo/bin go install github.com/rhysd/actionlint/cmd/actionlint@v1.7.12
      - run: just lint-scripts

  cross-check:
    name: ${{ matrix.target }}
    runs-on: ubuntu-24.04
    container: rust:1.95-bookworm
    timeout-minutes: 45
    strategy:
      fail-fast: false
      matrix:
        target:
          # With the system's OpenSSL and PCRE2, as in the Debian and RPM packages.
          - x86_64-unknown-linux-gnu
          - aarch64-unknown-linux-gnu
          # With the `vendored` feature, as in the static binaries.
          - x86_64-unknown-linux-musl
          - aarch64-unknown-linux-musl
          - armv7-unknown-linux-musleabihf
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: taiki-e/install-action@cb33e69fad06166ca28a42b2575e4dadabf62ee8 # v2.85.8
        with:
          tool: just
      - run: packaging/install-tools.sh
      - run: just cross-check ${{ matrix.target }}

  test-without-root:
    name: tests without root
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: taiki-e/install-action@cb33e69fad06166ca28a42b2575e4dadabf62ee8 # v2.85.8
        with:
          tool: just
      - name: Allow the user namespaces that some tests create
        run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
      # Docker's default seccomp profile denies user namespaces, and a job's `container` could not set the sysctl above.
      - name: Run the tests as an ordinary user in a privileged Debian container
        run: >-
          docker run --rm --privileged --init --env CARGO_INCREMENTAL
          --volume "$(command -v just):/usr/local/bin/just:ro" --volume "$PWD:/source:ro" rust:1.95-bookworm
          bash -c "useradd --create-home tester && cp -a /source /vrrpd && chown -R tester /vrrpd && cd /vrrpd &&
          runuser -u tester -- just test"

  test:
    name: tests as root
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    env:
      TIER: ${{ inputs.tier || (github.event_name == 'schedule' && 'all') || 'ci' }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
          # The upgrade tests build the released version from the history.
          fetch-depth: 0
      - name: Allow the user namespaces that some tests create without root
        run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
      # The suite needs Debian's packages and root. `--init` reaps the daemons that the tests orphan, and user-mode Linux
      # maps its memory from an executable /dev/shm. `--available` fails if the upgrade tests would be left out.
      - name: Run the suite in a privileged Debian container
        run: >-
          docker run --rm --privileged --init --tmpfs /dev/shm:exec --env CARGO_INCREMENTAL
          --volume "$PWD:/vrrpd" --workdir /vrrpd rust:1.95-bookworm
          bash -c "git config --global safe.directory /vrrpd && tests/setup/released.sh --available &&
          tests/run.sh $TIER"
      - name: Keep the summary and the time of each test
        if: ${{ !cancelled() }}
        uses: actions/upload-artifact@043fb46d1a93c77aae656e7c1c64a875d1fc6a0a # v7.0.1
        with:
          name: test-reports
          path: |
            target/tests-summary.txt
            target/nextest/*/junit.xml
