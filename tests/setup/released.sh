#!/bin/bash
# Builds released versions of vrrpd from this repository's history, once, for the tests of upgrades and rollbacks.
#
#   tests/setup/released.sh [--available] last|all
#   tests/setup/released.sh debs    # builds the Debian packages of the last release, and prints their directory
#
# With --available it builds nothing, and fails if the history lacks them, as in a shallow clone or a source archive.
set -euo pipefail
cd "$(dirname "$0")/../.."
. tests/setup/common.sh

# tests/system/harness/downloads.rs also names the last release.
last_release=3a04aa97
older_releases=(a64f3adf 192e8d42 84e3157 788821e)

extract_source() {
    mkdir source
    # Without --touch, the files would look older to cargo than what it has built for the previous release.
    git -C "$repository" archive "$1" | tar -x --touch -C source
    # The default target directory is inside this workspace, and cargo rejects a package there that is not a member.
    grep -qx '\[workspace]' source/Cargo.toml || printf '\n[workspace]\n' >> source/Cargo.toml
}

build() {
    local options=()
    # By default, this release compiles OpenSSL.
    [ "$1" != 84e3157 ] || options=(--no-default-features)
    extract_source "$1"
    # Unoptimized, which takes a third of the time. The stored formats do not depend on the profile.
    CARGO_PROFILE_DEV_DEBUG=0 CARGO_INCREMENTAL=0 cargo build --quiet --locked --package vrrpd "${options[@]}" \
        --manifest-path source/Cargo.toml --target-dir "$downloads/build"
    strip -o vrrpd "$downloads/build/debug/vrrpd"
    rm -r source
}

# Uses the release's own packaging, so that the maintainer scripts and units are those that users have installed.
build_debs() {
    extract_source "$1"
    OUT=$PWD VRRPD=$downloads/vrrpd-$1/vrrpd CARGO_TARGET_DIR=$downloads/build source/packaging/debian/build.sh
    rm -r source
}

case $* in
    last | debs | '--available last') commits=("$last_release") ;;
    all | '--available all') commits=("$last_release" "${older_releases[@]}") ;;
    *) fail "usage: tests/setup/released.sh [--available] last|all, or tests/setup/released.sh debs" ;;
esac
if [ "$1" = --available ]; then
    git cat-file -e "${commits[-1]}^{commit}" 2> /dev/null
    exit
fi
for commit in "${commits[@]}"; do
    provide "vrrpd-$commit" build "$commit"
done
if [ "$1" = debs ]; then
    provide "debs-$last_release" build_debs "$last_release"
    echo "$downloads/debs-$last_release"
fi
rm -rf "$downloads/build"
