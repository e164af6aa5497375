#!/bin/bash
# Builds the RPM packages in target/packages: vrrpd, its debug symbols (vrrpd-debuginfo), and vrrpd-keepalived, which
# provides it under keepalived's name. ARCH is amd64 or arm64; packaging/program.sh describes the other variables.
set -euo pipefail
cd "$(dirname "$0")/../.."
needs=("rpmbuild (package rpm; elsewhere rpm-build)" "gzip (package gzip)")
libc=gnu
. packaging/program.sh
. packaging/recipes.sh

write_working_tree | gzip -1 > "$work/vrrpd-$version.tar.gz"
write_spec packaging/rpm/vrrpd.spec > "$work/vrrpd.spec"
VRRPD=$program CARGO_TARGET_DIR=$(target_directory) reproducible_rpmbuild -bb "$work/vrrpd.spec" \
    --target "${target%%-*}-linux" \
    --define "_topdir $work" \
    --define "_sourcedir $work" \
    --define "_rpmdir $out" \
    --define "_rpmfilename %%{NAME}-%%{VERSION}-%%{RELEASE}.%%{ARCH}.rpm" \
    --define "binutils $binutils%{nil}"
ls "$out"/*.rpm
