#!/bin/bash
# Builds vrrpd-selinux, and tests it in two guests that enforce the policy of RHEL 9.
#
#   SELINUX_POLICY=DIRECTORY tests/packages/selinux.sh PATH_TO_VRRPD
#
# docs/dev/CONTRIBUTING.md describes DIRECTORY. Needs root and is part of `tests/run.sh release`. A Debian root file
# system is created once from this machine's apt sources and cached in PACKAGES_CACHE. With CHECK_TOOLS=1, the script only
# reports a missing policy.
set -euo pipefail
. "$(dirname "$0")/../setup/common.sh"
. "$repository/tests/packages/checks.sh"

[ $# = 1 ] || fail "usage: SELINUX_POLICY=DIRECTORY $0 PATH_TO_VRRPD"
[ -n "${SELINUX_POLICY:-}" ] || fail "set SELINUX_POLICY to a build of the CentOS Stream 9 policy; see docs/dev/CONTRIBUTING.md"
for part in etc/selinux/targeted var/lib/selinux/targeted openstack; do
    [ -d "$SELINUX_POLICY/$part" ] || fail "SELINUX_POLICY has no directory $part; see docs/dev/CONTRIBUTING.md"
done
[ "${CHECK_TOOLS:-}" != 1 ] || exit 0
policy=$(realpath "$SELINUX_POLICY")
vrrpd=$(realpath -e "$1")
cd "$repository"
. tests/packages/root.sh

tests/setup/install-packages.sh mmdebstrap rpm rpmlint policycoreutils e2fsprogs user-mode-linux kmod busybox-static \
    iproute2 python3 binutils etcd-server resource-agents
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

test_package() {
    OUT=$work/packages packaging/selinux/build.sh > /dev/null
    (umask 077 && OUT=$work/again packaging/selinux/build.sh > /dev/null)
    check "the packages are reproducible" diff -r "$work/packages" "$work/again"
    check "the source package can be rebuilt" rpmbuild --rebuild --define "_topdir $work/rebuilt" "$work"/packages/*.src.rpm
    check "rpmlint reports no unexplained error" rpmlint -r packaging/selinux/vrrpd-selinux.rpmlintrc "$work"/packages/*
}

# The other guests run on the host's file system, which has no labels.
create_disk() {
    local root=$work/root
    unpack_root selinux-haproxy --variant=essential \
        --include=systemd,dbus,kmod,procps,passwd,iproute2,rpm,policycoreutils,selinux-utils,ipvsadm,snmpd,snmp,mawk,mount \
        --include=haproxy
    isolate_root
    cp -r "$policy"/{etc,var} "$root"
    cp -r "$policy/openstack" "$work"/packages/*.noarch.rpm "$root/usr/share"
    cp -r /usr/lib/ocf "$root/usr/lib"

    strip -o "$root/usr/sbin/vrrpd" "$vrrpd"
    ln -s vrrpd "$root/usr/sbin/keepalived"
    cp packaging/systemd/vrrpd.service packaging/rpm/keepalived.service "$root/usr/lib/systemd/system"
    install -D -m 644 -t "$root/usr/lib/systemd/system/keepalived.service.d" packaging/systemd/zzz-vrrpd-stop.conf
    cp packaging/systemd/vrrpd.sysusers "$root/usr/lib/sysusers.d/vrrpd.conf"
    cp packaging/debian/vrrpd-bus.conf "$root/usr/share/dbus-1/system.d"
    setfiles -m -F -r "$root" "$policy/etc/selinux/targeted/contexts/files/file_contexts" "$root"
    mke2fs -q -t ext4 -d "$root" "$work/disk" 2G
}

test_package
create_disk
DISK=$work/disk PYTHONPATH=tests/guest tests/packages/selinux/pair.py "$vrrpd"
exit "$failed"
