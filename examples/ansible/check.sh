#!/bin/sh
# The CI job: renders the template for both nodes, checks them as a cluster, and simulates two failures.
# It needs ansible-playbook and vrrpd, but neither root nor the nodes. See docs/guides/ci.md.
set -eu
cd "$(dirname "$0")"
# The packages install vrrpd in a directory that an ordinary user's PATH may lack.
PATH=$PATH:/usr/sbin

rm -rf rendered
ansible-playbook -i inventory.yml render.yml

# `--deny warnings` would also fail for harmless lines.
vrrpd --check-config --cluster --deny failover rendered/*.conf

# The master loses power.
vrrpd simulate rendered/*.conf --kill lb1@20s \
    --expect master=lb1@19s --expect master=lb2@25s --expect one-owner --expect 'unserved<5s'

# The master's service fails for 20 s.
vrrpd simulate rendered/*.conf --script service=fail@lb1@20s+20s \
    --expect master=lb2@25s --expect master=lb1@50s --expect one-owner
