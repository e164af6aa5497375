#!/bin/bash
# Builds the last release of vrrpd from this repository's history, once, for the tests of upgrades and rollbacks.
#
#   tests/setup/released.sh                # builds its binary
#   tests/setup/released.sh debs           # also builds its Debian packages, and prints their directory
#   tests/setup/released.sh --available    # only fails if the history lacks it, as in a shallow clone or a source archive
set -euo pipefail
cd "$(dirname "$0")/../.."
. tests/setup/common.sh

# tests/system/harness/downloads.rs also names the last release.
last_release=27faaa65

extract_source() {
    mkdir source
    # Without --touch, the files would look older to cargo than what an interrupted build has left.
    git -C "$repository" archive "$1" | tar -x --touch -C source
}

build() {
    extract_source "$1"
    # Unoptimized, which takes a third of the time. The stored formats do not depend on the profile.
    CARGO_PROFILE_DEV_DEBUG=0 CARGO_INCREMENTAL=0 cargo build --quiet --locked --package vrrpd \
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
    '' | debs) ;;
    --available) exec git cat-file -e "$last_release^{commit}" 2> /dev/null ;;
    *) fail "usage: tests/setup/released.sh [debs|--available]" ;;
esac
provide "vrrpd-$last_release" build "$last_release"
if [ "$*" = debs ]; then
    provide "debs-$last_release" build_debs "$last_release"
    echo "$downloads/debs-$last_release"
fi
rm -rf "$downloads/build"
