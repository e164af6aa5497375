#!/bin/bash
# The build step of debian/rules and vrrpd.spec. It writes what they install besides files of the repository into
# target/contents: the daemon (vrrpd), the documentation (manual/), and the third-party licenses (notices.txt).
#
#   packaging/contents.sh TARGET
#
# VRRPD is the absolute path of a prebuilt daemon. Otherwise packaging/binary.sh compiles it, and PROFILE applies.
set -euo pipefail
cd "$(dirname "$0")/.."
. packaging/tools.sh

[ $# = 1 ] || fail "usage: packaging/contents.sh TARGET"
target=$1
require "cargo (https://rustup.rs)" "cc (package build-essential)" "readelf (package binutils)"
# A distribution's build user may have no home directory.
[ ! -d vendor ] || export CARGO_HOME=${CARGO_HOME:-$PWD/target/cargo-home}

program=${VRRPD:-}
if [ -z "$program" ]; then
    # The binary would otherwise depend on the build directory, which contains the vendored crates.
    program=$(RUSTFLAGS="${RUSTFLAGS:-} --remap-path-prefix=$PWD=." packaging/binary.sh "$target")
fi

contents=target/contents
rm -rf "$contents"
install -D -m 755 "$program" "$contents/vrrpd"
cargo run --quiet --locked -p vrrpd-manual --example html "$contents/manual"
packaging/notices.sh "$target" "$program" > "$contents/notices.txt"
