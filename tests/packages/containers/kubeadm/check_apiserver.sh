#!/bin/sh
# Checks the local API server. The node that holds the VIP also checks it at that address.
set -e
check() { curl --silent --fail --insecure --max-time 2 --output /dev/null "https://$1:6443/healthz"; }

check localhost
if ip address | grep -qF 192.0.2.100/; then
    check 192.0.2.100
fi
