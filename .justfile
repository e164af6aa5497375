# Everyday commands; `just` lists them, and docs/dev/CONTRIBUTING.md explains them. The workflows in .github run these
# recipes, so that each of their checks can be repeated locally.

set shell := ["bash", "-euo", "pipefail", "-c"]
set positional-arguments

[private]
default:
    @just --list --unsorted

# Build target/release/vrrpd
[group('develop')]
build *args:
    cargo build --release --locked "$@"

# Format the Rust code
[group('develop')]
fmt:
    cargo fmt --all

# Check the formatting and run clippy
[group('develop')]
lint: check-format clippy

# Run the tests that need no root and no peer, or those of them that match FILTER
[group('develop')]
test *FILTER:
    cargo test --locked --no-fail-fast -- "$@"

# Run the network tests that match FILTER, such as failover::
[group('as root')]
test-network +FILTER:
    tests/run.sh only "$@"

# Run the whole test suite, after installing the Debian packages that it needs
[group('as root')]
test-all:
    tests/run.sh all

# Run what a release must pass; KEEPALIVED must name keepalived 2.4.3
[group('as root')]
test-release:
    tests/run.sh release

# Run a pair under real systemd-networkd, NetworkManager, firewalld and Podman
[group('as root')]
test-hosts *BINARY:
    tests/hosts/run.sh "$@"

# Measure which lines of src/ the tests execute, and write the reports to target/coverage
[group('as root')]
coverage *COMMAND:
    tests/coverage.sh "$@"

# Rewrite the generated reference pages, manual pages and shell completions
[group('develop')]
docs:
    UPDATE=1 cargo test --locked --test offline generated

# Retake docs/images/web-page.png from a real pair
[group('as root')]
screenshot:
    docs/images/web-page.sh

# Fuzz one target of tests/fuzz/targets
[group('develop')]
fuzz TARGET *SECONDS:
    tests/fuzz/run.sh "$@"

# Run the benchmarks that docs/dev/benchmarks.md names, or a quick subset
[group('as root')]
bench *NAME='quick':
    cargo bench --locked --bench performance -- "$@"

# Run what every change must pass: formatting, script lints, clippy, rustdoc and `tests/run.sh ci`
[group('as root')]
ci:
    .ci/run

# Check the formatting
[group('check')]
check-format:
    cargo fmt --all --check

# Run clippy on all code
[group('check')]
clippy:
    cargo clippy --locked --workspace --all-targets -- -D warnings
    cargo clippy --locked --workspace --test '*' -- -D warnings

# Build the API documentation, and fail on a warning
[group('check')]
rustdoc:
    RUSTDOCFLAGS='-D warnings' cargo doc --locked --workspace --no-deps

# Check the code with the oldest supported Rust, which rustup installs
[group('check')]
msrv:
    rustup run --install "$(sed -n 's/^rust-version = "\(.*\)"/\1/p' Cargo.toml)" \
        cargo check --locked --workspace --lib --bins --examples --benches --test '*'

# Check the code for one release target, such as aarch64-unknown-linux-gnu
[group('check')]
cross-check TARGET:
    packaging/binary.sh --check "$1"

# Check the dependencies for advisories, licenses, duplicates and sources
[group('check')]
deny *CHECK:
    cargo deny --locked check "$@"

# Run actionlint on the workflows, and shellcheck, ruff and mypy on the newer scripts
[group('check')]
lint-scripts:
    actionlint
    tests/setup/lint-scripts.sh

# Build the Debian and RPM packages for this machine into target/packages
[group('release')]
packages:
    packaging/debian/build.sh
    packaging/rpm/build.sh

# Build all artifacts of a release, with SBOMs and checksums
[group('release')]
release *TAG:
    packaging/release.sh "$@"
