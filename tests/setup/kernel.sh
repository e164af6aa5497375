#!/bin/bash
# Downloads Debian's kernel for the QEMU guests, once, and prints the directory that has its boot/ and lib/.
set -euo pipefail
cd "$(dirname "$0")/../.."
. tests/setup/common.sh

download() {
    apt-get -qq update
    unpack "$(apt-cache depends linux-image-cloud-amd64 | awk '/Depends:/ && !found++ { print $2 }')"
}

provide kernel download
echo "$downloads/kernel"
