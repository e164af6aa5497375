#!/bin/bash
# Downloads the etcd of another Debian suite, once, which the tests run besides the installed one.
#
#   tests/setup/etcd.sh trixie|sid
set -euo pipefail
cd "$(dirname "$0")/../.."
. tests/setup/common.sh

[ $# -eq 1 ] || fail "usage: tests/setup/etcd.sh trixie|sid"
suite=$1

fetch() {
    mkdir root
    (cd root && from_suite "$suite" unpack etcd-server)
    root/usr/bin/etcd --version
    mv root/usr/bin/etcd .
    rm -r root
}

provide "etcd-$suite" fetch
