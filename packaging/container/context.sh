#!/bin/bash
# Prepares the build context of the image with a shell, target/packages/container-ARCH, and prints its path. It has the
# Containerfile, the glibc binary and the licences, and can be copied to another host that has a container engine. ARCH is
# amd64 or arm64; packaging/program.sh describes the other variables.
set -euo pipefail
cd "$(dirname "$0")/../.."
needs=("gzip (package gzip)")
libc=gnu
. packaging/program.sh

context=$work/container-$arch
mkdir "$context"
install_program "$context/vrrpd"
install -m 644 LICENSE packaging/container/Containerfile "$context/"
# Docker looks only for this name.
ln -s Containerfile "$context/Dockerfile"
packaging/notices.sh "$target" "$program" | gzip -9n > "$context/notices.txt.gz"

rm -rf "$out/container-$arch"
mv "$context" "$out/"
echo "$out/container-$arch"
