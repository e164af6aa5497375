#!/bin/sh
# Allows the pair's traffic in ufw. Change only the addresses of the nodes.
NODES="192.0.2.1 192.0.2.2"

set -e
for node in $NODES; do
    ufw allow from "$node" to 224.0.0.18 comment VRRP
    ufw allow from "$node" to any port 9165 proto tcp comment vrrpd
done
ufw allow 80/tcp
