#!/bin/bash
# Runs the artifacts of each target in a QEMU guest with IPVS: a pair of load balancers fails over, and a static binary
# also runs TLS and regex checks in an otherwise empty root.
#
#   tests/packages/platforms.sh                          # builds and tests all of them; compiles five binaries
#   tests/packages/platforms.sh deb-arm64 static-armhf   # a selection of deb-{amd64,arm64}, static-{amd64,arm64,armhf}
#   PACKAGES=target/packages tests/packages/platforms.sh # tests the artifacts in that directory instead of building them
#
# Needs an x86-64 host with Debian 12, and the tools that the packaging scripts name. It needs no root and is part of
# `tests/run.sh release`. The guests' packages are downloaded once, into the target directory.
# shellcheck disable=SC2329  # The test functions are called by name.
set -euo pipefail
cd "$(dirname "$0")/../.."
. packaging/tools.sh
. tests/packages/checks.sh

require "busybox (package busybox-static)" "openssl (package openssl)" "apt-get (Debian)" "readelf (package binutils)"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
root=$work/root
packages=${PACKAGES:-$work/packages}

# build KIND ARCH: runs a packaging script, unless the artifacts are given.
build() {
    # VRRPD is a binary for the host, and does not suit the other targets.
    [ -n "${PACKAGES:-}" ] || env --unset VRRPD ARCH="$2" OUT="$packages" "packaging/$1/build.sh" > /dev/null
}

# unpack_guest ARCH: unpacks a kernel and a minimal Debian into the directory $guest, once.
unpack_guest() {
    local cache package
    cache=$(target_directory)/guests/$1
    guest=$cache/unpacked
    [ ! -d "$guest" ] || return 0
    packaging/download-debs.sh "$1" "$cache/kernel" "linux-image-cloud-$1"
    packaging/download-debs.sh "$1" "$cache/packages" busybox-static iproute2 openssl passwd libpcre2-8-0
    rm -rf "$cache/new"
    mkdir -p "$cache"/new/root/{dev,proc,sys,run,tmp,lib/modules}
    for package in "$cache"/packages/*.deb; do dpkg-deb --extract "$package" "$cache/new/root"; done
    rm -rf "$cache"/new/root/usr/share/{doc,locale,man,perl*} "$cache"/new/root/usr/lib/*/{gconv,perl-base}

    dpkg-deb --extract "$cache"/kernel/linux-image-[0-9]*.deb "$cache/new/kernel"
    mv "$cache"/new/kernel/boot/vmlinuz-* "$cache/new/vmlinuz"
    (cd "$cache/new/kernel" && cp -r --parents lib/modules/*/modules.{builtin,order} \
        lib/modules/*/kernel/{crypto,lib,net/{802,bridge,llc,netfilter,ipv[46]/netfilter},drivers/net/{dummy,macvlan,veth}.ko} ../root)
    busybox depmod -b "$cache/new/root" "$(ls "$cache/new/kernel/lib/modules")"
    rm -rf "$cache/new/kernel"
    mv "$cache/new" "$guest"
}

# new_guest ARCH: prepares $root with everything but vrrpd.
new_guest() {
    unpack_guest "$1"
    rm -rf "$root"
    cp -a "$guest/root" "$root"
    chmod 755 "$root"
    chmod 1777 "$root/tmp"
    echo root:x:0:0::/:/bin/sh > "$root/etc/passwd"
    echo root:x:0: > "$root/etc/group"
    cp tests/guest/{steps.sh,real_servers.sh} tests/packages/guest/* "$root/"
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=server \
        -keyout "$root/key.pem" -out "$root/certificate.pem" 2> /dev/null
}

# boot ARCH SCENARIO...: runs these files of tests/packages/guest in the guest, and prints their results.
boot() {
    local machine
    case $1 in
        amd64) machine=("$(tests/setup/qemu.sh)" -cpu max -append "console=ttyS0 quiet panic=-1 no_timer_check") ;;
        # This CPU also runs 32-bit programs.
        arm64) machine=("$(tests/setup/qemu.sh aarch64)" -M virt -cpu cortex-a53 -append "console=ttyAMA0 quiet panic=-1") ;;
    esac
    echo "${@:2}" > "$root/scenarios"
    (cd "$root" && find . | busybox cpio -o -H newc -R 0:0 2> /dev/null) > "$work/initrd"
    timeout "${GUEST_LIMIT:-900}" "${machine[@]}" -accel tcg -m 1536 -display none -monitor none -serial stdio \
        -no-reboot -nic none -kernel "$guest/vmlinuz" -initrd "$work/initrd" < /dev/null > "$work/console" 2>&1 || true
    if grep -aq '^RC=0' "$work/console"; then
        grep -aE '^[a-z_]+: (ok|note):' "$work/console"
    else
        cat "$work/console"
        echo "FAILED: the scenarios in the $1 guest"
        failed=1
    fi
}

test_deb() {
    build debian "$1"
    local deb=("$packages"/vrrpd_*_"$1".deb) library
    for library in libc6 libssl3 libpcre2-8-0; do
        check "the package depends on $library" has "$(dpkg-deb --field "${deb[0]}" Depends)" "$library \\(>= "
    done
    new_guest "$1"
    dpkg-deb --extract "${deb[0]}" "$root"
    boot "$1" user.sh pair.sh
}

test_static() {
    local cpu guest_arch=arm64 library
    case $1 in
        amd64) cpu=x86_64 guest_arch=amd64 ;;
        arm64) cpu=aarch64 ;;
        armhf) cpu=armv7 ;;
    esac
    build static "$1"
    new_guest "$guest_arch"
    mkdir "$root/archive"
    tar -C "$root/archive" --strip-components 1 -xf "$packages"/vrrpd-*-"$cpu"-unknown-linux-musl*.tar.gz
    for library in OpenSSL PCRE2 musl; do
        check "the archive has the licence of $library" grep "^$library " "$root/archive/notices.txt"
    done
    mv "$root/archive/vrrpd" "$root/usr/sbin/"
    boot "$guest_arch" pair.sh empty_root.sh
}

[ $# -gt 0 ] || set -- deb-amd64 deb-arm64 static-amd64 static-arm64 static-armhf
for name; do
    [[ $name =~ ^(deb-(amd64|arm64)|static-(amd64|arm64|armhf))$ ]] || fail "unknown test $name; see the top of this script"
done
for name; do
    echo "## $name"
    "test_${name%-*}" "${name#*-}"
done
exit "$failed"
