#!/bin/bash
# Installs the Debian packages that `tests/run.sh` needs.
set -euo pipefail
cd "$(dirname "$0")"

packages=(build-essential mount procps kmod iproute2 iputils-ping nftables openssl curl tcpdump tshark etcd-server dbus
    snmpd snmp snmptrapd netbase fence-agents)
[ -n "${KEEPALIVED:-}" ] || command -v keepalived > /dev/null || packages+=(keepalived)
# Without IPVS, the load balancing scenario runs in a guest.
modprobe ip_vs 2> /dev/null || [ -e /proc/net/ip_vs ] || packages+=(user-mode-linux busybox-static)
./install-packages.sh "${packages[@]}"
