#!/bin/bash
# Builds the released versions of vrrpd from this repository's history, once, for the tests of upgrades and rollbacks.
# With --available it builds nothing, and fails if the history lacks them, as in a shallow clone or a source archive.
set -euo pipefail
cd "$(dirname "$0")/../.."
. tests/setup/common.sh

build() {
    mkdir source
    git -C "$repository" archive "$1" | tar -x -C source
    # The default target directory is inside this workspace, and cargo rejects a package there that is not a member.
    grep -qx '\[workspace]' source/Cargo.toml || printf '\n[workspace]\n' >> source/Cargo.toml
    # Unoptimized, which takes a third of the time. The stored formats do not depend on the profile.
    CARGO_PROFILE_DEV_DEBUG=0 CARGO_INCREMENTAL=0 cargo build --quiet --locked --package vrrpd "${@:2}" \
        --manifest-path source/Cargo.toml --target-dir "$downloads/build"
    strip -o vrrpd "$downloads/build/debug/vrrpd"
    rm -r source
}

if [ "${1:-}" = --available ]; then
    git cat-file -e '788821e^{commit}' 2> /dev/null
    exit
fi
provide vrrpd-788821e build 788821e
provide vrrpd-84e3157 build 84e3157 --no-default-features
rm -rf "$downloads/build"
