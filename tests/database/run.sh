#!/bin/bash
# Fails PostgreSQL over between two guests that share a block device; see failover.py. Needs root.
#
#   tests/database/run.sh [PATH_TO_VRRPD]
#
# Without an argument it builds vrrpd. It installs missing packages, but starts no service on the host.
set -euo pipefail
vrrpd=${1:+$(realpath "$1")}
cd "$(dirname "$0")/../.."

tests/setup/install-packages.sh user-mode-linux kmod busybox-static systemd iproute2 e2fsprogs psmisc etcd-server postgresql \
    python3-psycopg2 resource-agents fence-agents ipmitool openipmi
if [ -z "$vrrpd" ]; then
    cargo build --release --bin vrrpd
    vrrpd=${CARGO_TARGET_DIR:-target}/release/vrrpd
fi
PYTHONPATH=tests/guest exec /usr/bin/python3 -B tests/database/failover.py "$vrrpd"
