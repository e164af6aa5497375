#!/bin/bash
# Builds vrrpd-selinux, the RPM with the optional policy module, and its source RPM. It needs no binary.
#
#   OUT           another output directory than target/packages
#   CHECK_TOOLS   1 to stop after reporting missing tools
set -euo pipefail
cd "$(dirname "$0")/../.."
. packaging/tools.sh

require "rpmbuild (package rpm; elsewhere rpm-build)"
[ "${CHECK_TOOLS:-}" != 1 ] || exit 0

version=$(sed -n 's/^version = "\(.*\)"/\1/p' Cargo.toml | head -1)
out=$(realpath -m "${OUT:-target/packages}")
SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git log -1 --format=%ct 2> /dev/null || echo 0)}
export SOURCE_DATE_EPOCH
umask 022
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

mkdir -p "$out" "$work/SOURCES"
install -m 644 packaging/selinux/vrrpd.cil LICENSE "$work/SOURCES"
sed "s/@VERSION@/$version/" packaging/selinux/vrrpd-selinux.spec > "$work/vrrpd-selinux.spec"
rpmbuild -ba --quiet "$work/vrrpd-selinux.spec" \
    --define "_topdir $work" \
    --define "_rpmdir $out" \
    --define "_srcrpmdir $out" \
    --define "_rpmfilename %%{NAME}-%%{VERSION}-%%{RELEASE}.%%{ARCH}.rpm" \
    --define "use_source_date_epoch_as_buildtime 1" \
    --define "clamp_mtime_to_source_date_epoch 1" \
    --define "build_mtime_policy clamp_to_source_date_epoch" \
    --define "_buildhost localhost"
ls "$out/vrrpd-selinux-$version-1".{noarch,src}.rpm
