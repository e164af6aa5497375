#!/bin/bash
# Installs, downloads and builds the programs that `tests/run.sh all` needs. After a failed step it continues, so that
# only the tests of that program fail.
set -uo pipefail
cd "$(dirname "$0")" || exit

status=0
./install-packages.sh build-essential git libssl-dev pkg-config || status=1
./ci.sh || status=1
./kernel.sh > /dev/null || status=1
for suite in bullseye bookworm; do ./generic-kernel.sh "$suite" || status=1; done
./qemu.sh > /dev/null || status=1
./etcd.sh sid || status=1
exit $status
