#!/bin/sh
# Allows a pair's traffic in ufw. The arguments are the service's ports, by default 80/tcp.
# Change only the addresses of the nodes.
NODES="192.0.2.1 192.0.2.2"

set -e
for node in $NODES; do
    ufw allow from "$node" to 224.0.0.18 comment VRRP
    ufw allow from "$node" to any port 9165 proto tcp comment vrrpd
done
# An IPv6 instance advertises from a link-local address.
if grep -q '^IPV6=yes' /etc/default/ufw; then
    ufw allow from fe80::/10 to ff02::12 comment VRRP
fi
for port in "${@:-80/tcp}"; do
    ufw allow "$port"
done
