#!/bin/bash
# Builds the source packages in target/source-packages, from the files that Git tracks. Both have the same source
# archive, which includes the crates, so that they compile without a network.
#
#   packaging/source/build.sh [deb] [rpm]    # the default is both
#
# OUT names another output directory. With CHECK_TOOLS=1, the script only reports missing tools.
set -euo pipefail
cd "$(dirname "$0")/../.."
. packaging/tools.sh
. packaging/recipes.sh

build_archive() {
    mkdir "$tree"
    git ls-files -z | tar --null --files-from - -cf - | tar -C "$tree" -xf -
    packaging/source/vendor.py "$tree" > "$work/copyright"
    chmod -R u=rwX,go=rX "$tree"
    write_tar "$work" "vrrpd-$version" | gzip -n > "$tree.tar.gz"
}

build_deb() {
    ln "$tree.tar.gz" "$work/vrrpd_$version.orig.tar.gz"
    add_debian_directory "$tree"
    cat "$work/copyright" >> "$tree/debian/copyright"
    (cd "$work" && dpkg-source --build "vrrpd-$version" >&2)
    cp "$work/vrrpd_$version"{.orig.tar.gz,-1.debian.tar.xz,-1.dsc} "$out/"
    ls "$out/vrrpd_$version-1.dsc"
}

build_rpm() {
    write_spec packaging/rpm/vrrpd.spec > "$work/vrrpd.spec"
    # The package records the expanded spec, so the temporary directory needs a name that is always the same.
    (cd "$work" && reproducible_rpmbuild -bs vrrpd.spec \
        --define "_topdir /proc/self/cwd" --define "_sourcedir /proc/self/cwd" --define "_srcrpmdir $out")
    ls "$out/vrrpd-$version-1.src.rpm"
}

[ $# -gt 0 ] || set -- deb rpm
needs=("cargo (https://rustup.rs)" "git (package git)" "python3 (package python3)" "gzip (package gzip)")
for format; do
    case $format in
        deb) needs+=("dpkg-source (package dpkg-dev)" "xz (package xz-utils)") ;;
        rpm) needs+=("rpmbuild (package rpm; elsewhere rpm-build)") ;;
        *) fail "usage: packaging/source/build.sh [deb] [rpm]" ;;
    esac
done
require "${needs[@]}"
[ -e .git ] || fail "$PWD is not a Git checkout; build the source packages in a clone of the repository"
[ "${CHECK_TOOLS:-}" != 1 ] || exit 0

start_build target/source-packages
tree=$work/vrrpd-$version
build_archive
for format; do
    "build_$format"
done
