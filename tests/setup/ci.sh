#!/bin/bash
# Installs, downloads and builds the programs that `tests/run.sh ci` needs. After a failed step it continues, so that
# only the tests of that program fail.
set -uo pipefail
cd "$(dirname "$0")" || exit

status=0
./default.sh || status=1
./install-packages.sh keepalived frr iputils-arping python3-scapy user-mode-linux ipvsadm busybox-static libip4tc2 \
    libip6tc2 prometheus corosync patroni python3-etcd postgresql resource-agents bird2 conntrackd conntrack \
    systemd haproxy sudo psmisc openssh-client openssh-sftp-server dropbear-bin ufw curl strace git libssl-dev \
    pkg-config ansible-core ansible-lint python3-apt dpkg-dev dbus nginx unbound bind9-dnsutils ethtool \
    redis-server || status=1
./servers.sh > /dev/null || status=1
./etcd.sh trixie || status=1
if ./released.sh --available; then ./released.sh || status=1; fi
exit $status
