#!/bin/bash
# Builds the source packages, rebuilds them as a distribution does, and runs a pair that is installed from the result.
#
#   tests/packages/source.sh [deb] [rpm]    # the default is both; each compiles vrrpd from scratch
#
# REBUILT names a directory that keeps the packages and the build logs, in deb/ and rpm/. PROFILE=dev compiles faster, and
# with VRRPD the recipes take that binary instead. Needs root; tests/packages/run.sh calls this script.
set -euo pipefail
cd "$(dirname "$0")/../.."
. tests/packages/checks.sh
. tests/packages/root.sh

# offline DIRECTORY COMMAND...: runs COMMAND there without a network, downloaded crates or earlier build results.
offline() {
    unshare --net env --chdir "$1" --unset CARGO_TARGET_DIR CARGO_HOME="$(mktemp -d -p "$work")" "${@:2}"
}

# rebuild DIRECTORY COMMAND...: ends the test if the build fails, because all later checks need its packages.
rebuild() {
    offline "$@" > "$packages/build.log" 2>&1 || { tail -n 50 "$packages/build.log"; fail "FAILED: ${*:2}"; }
    echo "ok: $2 builds the packages without a network"
}

pair_fails_over() {
    install "$(command -v busybox)" "$work/root/usr/bin/"
    ROOTFS=$work/root PYTHONPATH=tests/guest:tests/hosts /usr/bin/python3 -B tests/packages/installed_pair.py \
        "$work/root/usr/sbin/vrrpd"
}

test_deb() {
    mkdir "$work/deb"
    check "dpkg-source extracts the package" offline "$work/deb" dpkg-source -x "$work"/source/*.dsc
    local tree
    tree=$(echo "$work"/deb/vrrpd-*/)
    rebuild "$tree" dpkg-buildpackage -d --no-sign
    cp "$work"/deb/vrrpd*_* "$packages/"

    check "the tree can be cleaned" offline "$tree" debian/rules clean
    check "the sources are then unchanged" tar -C "$work/deb" --compare -f "$work"/source/*.orig.tar.gz
    check "dpkg-source builds the package again" offline "$work/deb" dpkg-source -b "$tree"
    check "and it is the same" cmp "$work"/source/*.dsc "$work"/deb/*.dsc

    debian
    cp "$packages"/*.deb "$work/root/tmp/"
    check "the rebuilt packages can be installed" inside sh -c 'dpkg -i /tmp/*.deb'
    check "a pair fails over" pair_fails_over
    check "lintian has no error" lint_debs "$packages" "$packages"/*.dsc
}

test_rpm() {
    # These defaults of RHEL and Fedora affect vrrpd-debuginfo.
    local macros=(-D "_enable_debug_packages 1" -D "_debuginfo_subpackages 1" -D "_debugsource_packages 1")
    rebuild "$work" rpmbuild --rebuild --nodeps -D "_topdir $work/rpm" "${macros[@]}" "$work"/source/*.src.rpm
    cp "$work"/rpm/RPMS/*/*.rpm "$work"/source/*.src.rpm "$packages/"

    debian
    check "the rebuilt packages can be installed" packaged -i "$work"/rpm/RPMS/*/*.rpm
    check "a pair fails over" pair_fails_over
    check "rpmlint has no error" rpmlint --rpmlintrc packaging/rpm/vrrpd.rpmlintrc "$packages"/*.rpm
}

build_with_private_umask() (
    umask 077
    OUT=$work/again packaging/source/build.sh "$@"
)

[ $# -gt 0 ] || set -- deb rpm
[[ $* =~ ^(deb|rpm|deb\ rpm|rpm\ deb)$ && $EUID = 0 ]] || fail "usage, as root: tests/packages/source.sh [deb] [rpm]"
tests/setup/install-packages.sh build-essential debhelper lintian rpm rpmlint mmdebstrap busybox-static iproute2 python3 \
    pkg-config libssl-dev libpcre2-dev
umask 022
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
export VRRPD=${VRRPD:+$(realpath "$VRRPD")}

OUT=$work/source packaging/source/build.sh "$@" > /dev/null
check "the source packages can be made again" build_with_private_umask "$@"
check "and are the same" diff -r "$work/source" "$work/again"
for format; do
    echo "## source package for $format"
    packages=${REBUILT:-$work/rebuilt}/$format
    mkdir -p "$packages"
    "test_$format"
done
exit "$failed"
