#!/bin/bash
# Downloads the generic kernel of a Debian suite, once, for tests/guest/on_kernel.sh. Unlike the cloud kernel of
# kernel.sh, it has the modules for bonding and 9p.
#
#   tests/setup/generic-kernel.sh bullseye|bookworm
set -euo pipefail
cd "$(dirname "$0")/../.."
# shellcheck source=tests/setup/common.sh
. tests/setup/common.sh

[ $# -eq 1 ] || fail "usage: tests/setup/generic-kernel.sh bullseye|bookworm"

download() {
    unpack "$(apt-cache depends linux-image-amd64 | awk '/Depends:/ && !found++ { print $2 }')"
    depmod -b . "$(ls lib/modules)"
}

provide "kernel-$1" from_suite "$1" download
