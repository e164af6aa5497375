#!/bin/bash
# Prints the path of cargo-nextest. Unless a recent one is installed, it is built once under the target directory.
set -euo pipefail
cd "$(dirname "$0")/../.."
. tests/setup/common.sh

# This version builds with the oldest Rust that vrrpd supports.
version=0.9.114

if read -r _ installed _ < <(cargo-nextest --version 2> /dev/null) && is_at_least $version "$installed"; then
    command -v cargo-nextest
else
    CARGO_PROFILE_DEV_DEBUG=false provide "nextest-$version" cargo install --quiet --locked --debug --root . \
        --no-default-features --features default-no-update "cargo-nextest@$version"
    echo "$downloads/nextest-$version/bin/cargo-nextest"
fi
