#!/bin/bash
# Builds released versions of vrrpd from this repository's history, once, for the tests of upgrades and rollbacks.
#
#   tests/setup/released.sh [--available] last|all
#
# With --available it builds nothing, and fails if the history lacks them, as in a shallow clone or a source archive.
set -euo pipefail
cd "$(dirname "$0")/../.."
. tests/setup/common.sh

# tests/system/harness/downloads.rs also names the last release.
last_release=192e8d42
older_releases=(84e3157 788821e)

build() {
    local options=()
    # By default, this release compiles OpenSSL.
    [ "$1" != 84e3157 ] || options=(--no-default-features)
    mkdir source
    # Without --touch, the files would look older to cargo than what it has built for the previous release.
    git -C "$repository" archive "$1" | tar -x --touch -C source
    # The default target directory is inside this workspace, and cargo rejects a package there that is not a member.
    grep -qx '\[workspace]' source/Cargo.toml || printf '\n[workspace]\n' >> source/Cargo.toml
    # Unoptimized, which takes a third of the time. The stored formats do not depend on the profile.
    CARGO_PROFILE_DEV_DEBUG=0 CARGO_INCREMENTAL=0 cargo build --quiet --locked --package vrrpd "${options[@]}" \
        --manifest-path source/Cargo.toml --target-dir "$downloads/build"
    strip -o vrrpd "$downloads/build/debug/vrrpd"
    rm -r source
}

case $* in
    last | '--available last') commits=("$last_release") ;;
    all | '--available all') commits=("$last_release" "${older_releases[@]}") ;;
    *) fail "usage: tests/setup/released.sh [--available] last|all" ;;
esac
if [ "$1" = --available ]; then
    git cat-file -e "${commits[-1]}^{commit}" 2> /dev/null
    exit
fi
for commit in "${commits[@]}"; do
    provide "vrrpd-$commit" build "$commit"
done
rm -rf "$downloads/build"
