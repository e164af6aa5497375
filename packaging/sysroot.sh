#!/bin/bash
# Unpacks the OpenSSL and PCRE2 of this host's Debian release for another architecture, and prints the directory.
#
#   packaging/sysroot.sh ARCH
#
# The directory also describes its libraries as a package does, in DEBIAN/symbols, so that dpkg-shlibdeps can derive the
# dependencies of a cross-compiled binary.
set -euo pipefail
cd "$(dirname "$0")/.."
. packaging/tools.sh

[ $# = 1 ] || fail "usage: packaging/sysroot.sh ARCH"
cache=$(target_directory)/sysroot/$1
if [ ! -d "$cache/root" ]; then
    packaging/download-debs.sh "$1" "$cache/packages" libssl-dev libpcre2-dev
    rm -rf "$cache/new"
    mkdir -p "$cache/new/DEBIAN"
    # Not libc6-dev: its linker scripts have absolute paths, and the cross compiler has its own copy.
    for package in "$cache"/packages/{libssl,libpcre2-,libc6_,libgcc-s}*.deb; do
        dpkg-deb --extract "$package" "$cache/new"
        for file in symbols shlibs; do
            # Development packages have neither file.
            dpkg-deb --info "$package" "$file" >> "$cache/new/DEBIAN/$file" 2> /dev/null || true
        done
    done
    mv "$cache/new" "$cache/root"
fi
echo "$cache/root"
