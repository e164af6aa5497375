#!/bin/bash
# Runs a pair under Debian 13's systemd, network managers, firewalld and Podman; see scenarios.py. Needs root.
#
#   [SCENARIO=REGEX] [IMAGE=OCI_ARCHIVE] [PACKAGE=DEB] tests/hosts/run.sh [PATH_TO_VRRPD]
#
# Without an argument it builds vrrpd. Those programs are installed in target/downloads/hosts, not on the host. That
# directory also has usr/sbin/keepalived, which can be the argument as a control.
set -euo pipefail
vrrpd=${1:+$(realpath "$1")}
export IMAGE=${IMAGE:+$(realpath "$IMAGE")} PACKAGE=${PACKAGE:+$(realpath "$PACKAGE")}
cd "$(dirname "$0")/../.."
. tests/setup/common.sh

create_root() {
    local mirror packages=(systemd dbus network-manager firewalld nftables podman crun keepalived haproxy iproute2 procps
        busybox netbase ufw sudo curl openssh-client openssh-sftp-server dropbear-bin)
    mirror=$(debian_mirror)
    # The namespace keeps an interrupted run from leaving /dev and /sys mounted below target.
    unshare --mount mmdebstrap --variant=apt --include="${packages[*]}" trixie "$PWD" "$mirror"
}

[ "$EUID" = 0 ] || fail "this test needs root"
umask 022
tests/setup/install-packages.sh mmdebstrap iproute2 procps python3 prometheus curl
# A root that an older checkout created lacks ufw.
[ -e "$downloads/hosts/usr/sbin/ufw" ] || rm -rf "$downloads/hosts"
provide hosts create_root
if [ -z "$vrrpd" ]; then
    cargo build --release --bin vrrpd
    vrrpd=$target/release/vrrpd
fi
ROOTFS=$downloads/hosts PYTHONPATH=tests/guest exec /usr/bin/python3 -B tests/hosts/scenarios.py "$vrrpd"
