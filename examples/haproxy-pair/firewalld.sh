#!/bin/sh
# Allows a pair's traffic in the default zone of firewalld. The arguments are the service's ports, by default 80/tcp.
# Change only the addresses of the nodes.
NODES="192.0.2.1 192.0.2.2"

set -e
for node in $NODES; do
    firewall-cmd --permanent --add-rich-rule "rule family=ipv4 source address=$node protocol value=vrrp accept"
    firewall-cmd --permanent --add-rich-rule "rule family=ipv4 source address=$node port port=9165 protocol=tcp accept"
done
# An IPv6 instance advertises from a link-local address.
firewall-cmd --permanent --add-rich-rule "rule family=ipv6 source address=fe80::/10 protocol value=vrrp accept"
for port in "${@:-80/tcp}"; do
    firewall-cmd --permanent --add-port "$port"
done
firewall-cmd --reload
