#!/bin/bash
# Builds the Debian packages in target/packages: vrrpd, its debug symbols (vrrpd-dbgsym), and vrrpd-keepalived, which
# provides it under keepalived's name. ARCH is amd64 or arm64; packaging/program.sh describes the other variables.
set -euo pipefail
cd "$(dirname "$0")/../.."
needs=("dh (package debhelper)" "dpkg-deb (package dpkg)" "make (package make)")
libc=gnu
. packaging/program.sh
. packaging/recipes.sh

tree=$work/vrrpd-$version
write_working_tree | tar -C "$work" -xf -
add_debian_directory "$tree"
CARGO_TARGET_DIR=$(target_directory)
export CARGO_TARGET_DIR
cd "$tree"
VRRPD=$program CC=${binutils}gcc DEB_BUILD_OPTIONS=nocheck dpkg-architecture --host-arch "$arch" --command debian/rules binary
mv "$work"/*deb "$out/"
ls "$out"/*deb
