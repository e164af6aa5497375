#!/bin/bash
# Builds the RPM packages in target/packages: vrrpd, its debug symbols (vrrpd-debuginfo), and vrrpd-keepalived, which
# provides it under keepalived's name. ARCH is amd64 or arm64; packaging/program.sh describes the other variables.
set -euo pipefail
cd "$(dirname "$0")/../.."
needs=("rpmbuild (package rpm; elsewhere rpm-build)" "gzip (package gzip)")
libc=gnu
. packaging/program.sh

packaging/notices.sh "$target" "$program" > "$work/notices.txt"
write_manual "$work/manual"
rpmbuild -bb --quiet --target "${target%%-*}-linux" packaging/rpm/vrrpd.spec \
    --define "_topdir $work" \
    --define "_rpmdir $out" \
    --define "_rpmfilename %%{NAME}-%%{VERSION}-%%{RELEASE}.%%{ARCH}.rpm" \
    --define "use_source_date_epoch_as_buildtime 1" \
    --define "clamp_mtime_to_source_date_epoch 1" \
    --define "build_mtime_policy clamp_to_source_date_epoch" \
    --define "_buildhost localhost" \
    --define "version_of_vrrpd $version" \
    --define "binutils $binutils%{nil}" \
    --define "program $program" \
    --define "notices $work/notices.txt" \
    --define "manual $work/manual" \
    --define "sources $PWD"
ls "$out"/*.rpm
