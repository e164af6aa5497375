# A Debian root file system in $work/root. It is created once from this machine's apt sources and cached in PACKAGES_CACHE.
# shellcheck shell=bash disable=SC2154
. tests/setup/common.sh

cache=${PACKAGES_CACHE:-$downloads/packages}
suite=bookworm

# unpack_root NAME OPTION...: unpacks a fresh copy of the cached NAME.tar, which mmdebstrap creates with these options.
unpack_root() {
    local name=$1 mirror
    if [ ! -e "$cache/$name.tar" ]; then
        mirror=$(debian_mirror)
        mkdir -p "$cache"
        # The namespace keeps an interrupted run from leaving /dev and /sys mounted.
        unshare --mount mmdebstrap --quiet "${@:2}" "$suite" "$cache/$name-part.tar" "$mirror"
        mv "$cache/$name-part.tar" "$cache/$name.tar"
    fi
    rm -rf "$work/root"
    mkdir "$work/root"
    tar -C "$work/root" -xf "$cache/$name.tar"
}

# Unpacks a fresh Debian with keepalived's dependencies, and caches keepalived's package.
debian() {
    if [ ! -e "$cache/debian.tar" ]; then
        mkdir -p "$cache"
        (cd "$cache" && apt-get download -q keepalived && mv keepalived_*.deb keepalived.deb)
    fi
    local libraries
    libraries=$(dpkg-deb -f "$cache/keepalived.deb" Depends | tr ',' '\n' | awk '{ print $1 }' | paste -sd,)
    unpack_root debian --variant=minbase --include="systemd,systemd-sysv,dbus,kmod,procps,init-system-helpers,passwd,$libraries"
}

# Removes the host's name, its resolver and the enabled services from a root that a guest will boot.
isolate_root() {
    rm -rf "$work"/root/etc/hostname "$work"/root/etc/systemd/system/*.wants
    : > "$work/root/etc/resolv.conf"
}

inside() { chroot "$work/root" /usr/bin/env DEBIAN_FRONTEND=noninteractive LC_ALL=C PATH=/usr/sbin:/usr/bin:/sbin:/bin "$@"; }
packaged() { rpm --root "$work/root" --dbpath /var/lib/rpm --nodeps "$@"; }
