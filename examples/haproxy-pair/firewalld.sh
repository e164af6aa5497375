#!/bin/sh
# Allows the pair's traffic in the default zone of firewalld. Change only the addresses of the nodes.
NODES="192.0.2.1 192.0.2.2"

set -e
for node in $NODES; do
    firewall-cmd --permanent --add-rich-rule "rule family=ipv4 source address=$node protocol value=vrrp accept"
    firewall-cmd --permanent --add-rich-rule "rule family=ipv4 source address=$node port port=9165 protocol=tcp accept"
done
firewall-cmd --permanent --add-service http
firewall-cmd --reload
