#!/bin/bash
# Builds target/packages/vrrpd-VERSION-TARGET.tar.gz: the static binary, which runs on any distribution, with its licenses
# and systemd files. ARCH is amd64, arm64 or armhf; packaging/program.sh describes the other variables.
set -euo pipefail
cd "$(dirname "$0")/../.."
needs=("gzip (package gzip)")
libc=musl
. packaging/program.sh

name=vrrpd-$version-$target
mkdir -p "$work/archive/$name"
install_program "$work/archive/$name/vrrpd"
packaging/notices.sh "$target" "$program" > "$work/archive/$name/notices.txt"
install -m 644 LICENSE packaging/systemd/{vrrpd.service,vrrpd.sysusers,strict.conf} "$work/archive/$name/"
write_tar "$work/archive" "$name" | gzip -9n > "$out/$name.tar.gz"
ls "$out/$name.tar.gz"
