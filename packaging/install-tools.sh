#!/bin/bash
# Installs what packaging/release.sh needs besides Rust, on Debian for amd64. The Debian packages need root or sudo. The
# tools from PyPI go into a virtual environment, target/tools, which the packaging scripts add to PATH.
set -euo pipefail
cd "$(dirname "$0")/.."

apt=(env DEBIAN_FRONTEND=noninteractive apt-get -q)
[ "$(id -u)" = 0 ] || apt=(sudo "${apt[@]}")
"${apt[@]}" update
"${apt[@]}" install -y --no-install-recommends --no-remove build-essential pkg-config libssl-dev libpcre2-dev \
    crossbuild-essential-arm64 binutils-arm-linux-gnueabihf debhelper git rpm python3-venv

/usr/bin/python3 -m venv target/tools
target/tools/bin/pip install --quiet --only-binary :all: --requirement packaging/requirements.txt
