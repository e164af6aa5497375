#!/bin/bash
# Downloads the servers that the health checks are tested against, once. They are not installed, because that would
# replace the host's mail and time servers.
set -euo pipefail
cd "$(dirname "$0")/../.."
. tests/setup/common.sh

provide servers unpack nginx opensmtpd nsd chrony libevent-2.1-7 libdb5.3 libpam0g libfstrm0 libprotobuf-c1
