#!/bin/bash
# Builds the RPM packages in target/packages: vrrpd, its debug symbols (vrrpd-debuginfo), and vrrpd-keepalived, which
# provides it under keepalived's name. Needs rpmbuild. VRRPD names a prebuilt binary, and OUT another output directory.
set -euo pipefail
cd "$(dirname "$0")/../.."
needs=("rpmbuild (package rpm; elsewhere rpm-build)" "gzip (package gzip)" "objcopy (package binutils)")
. packaging/program.sh

packaging/notices.sh > "$work/notices.txt"
write_manual "$work/manual"
unit_for_keepalived > "$work/keepalived.service"
rpmbuild -bb --quiet packaging/rpm/vrrpd.spec \
    --define "_topdir $work" \
    --define "_rpmdir $out" \
    --define "_rpmfilename %%{NAME}-%%{VERSION}-%%{RELEASE}.%%{ARCH}.rpm" \
    --define "use_source_date_epoch_as_buildtime 1" \
    --define "clamp_mtime_to_source_date_epoch 1" \
    --define "build_mtime_policy clamp_to_source_date_epoch" \
    --define "_buildhost localhost" \
    --define "version_of_vrrpd $version" \
    --define "program $program" \
    --define "unit_for_keepalived $work/keepalived.service" \
    --define "notices $work/notices.txt" \
    --define "manual $work/manual" \
    --define "sources $PWD"
ls "$out"/*.rpm
