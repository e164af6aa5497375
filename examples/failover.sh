#!/bin/bash
# Builds vrrpd and shows a failover between two nodes in network namespaces; see failover.rs. It installs nothing,
# and needs no root where user namespaces are allowed. Only the last two steps, a hiccup and a drain, need root.
set -euo pipefail
cd "$(dirname "$0")/.."
. tests/setup/common.sh
. tests/setup/prerequisites.sh

[ $# -eq 0 ] || fail "this script takes no arguments"
require_rust "$@"
require_namespaces veth bridge
require_c_toolchain
trap return_build_files EXIT
cargo run --locked "${features[@]}" --example failover
