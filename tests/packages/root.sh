# A Debian root file system in $work/root. It is created once from this machine's apt sources and cached in PACKAGES_CACHE.
# shellcheck shell=bash disable=SC2154
cache=${PACKAGES_CACHE:-$(realpath -m "${CARGO_TARGET_DIR:-target}")/downloads/packages}
suite=bookworm

# Unpacks a fresh Debian with keepalived's dependencies, and caches keepalived's package.
debian() {
    if [ ! -e "$cache/debian.tar" ]; then
        mkdir -p "$cache"
        (cd "$cache" && apt-get download -q keepalived && mv keepalived_*.deb keepalived.deb)
        local libraries
        libraries=$(dpkg-deb -f "$cache/keepalived.deb" Depends | tr ',' '\n' | awk '{ print $1 }' | paste -sd,)
        mmdebstrap --quiet --variant=minbase \
            --include="systemd,systemd-sysv,dbus,kmod,procps,init-system-helpers,passwd,$libraries" \
            "$suite" "$cache/part.tar" /etc/apt/sources.list.d/debian.sources
        mv "$cache/part.tar" "$cache/debian.tar"
    fi
    rm -rf "$work/root"
    mkdir "$work/root"
    tar -C "$work/root" -xf "$cache/debian.tar"
}
inside() { chroot "$work/root" /usr/bin/env DEBIAN_FRONTEND=noninteractive LC_ALL=C PATH=/usr/sbin:/usr/bin:/sbin:/bin "$@"; }
packaged() { rpm --root "$work/root" --dbpath /var/lib/rpm --nodeps "$@"; }
