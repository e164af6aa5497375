#!/bin/bash
# Builds vrrpd-selinux, the RPM with the optional policy module, and its source RPM. It needs no binary.
#
#   OUT           another output directory than target/packages
#   CHECK_TOOLS   1 to stop after reporting missing tools
set -euo pipefail
cd "$(dirname "$0")/../.."
. packaging/tools.sh
. packaging/recipes.sh

require "rpmbuild (package rpm; elsewhere rpm-build)"
[ "${CHECK_TOOLS:-}" != 1 ] || exit 0

start_build target/packages
mkdir "$work/SOURCES"
install -m 644 packaging/selinux/vrrpd.cil LICENSE "$work/SOURCES"
write_spec packaging/selinux/vrrpd-selinux.spec > "$work/vrrpd-selinux.spec"
reproducible_rpmbuild -ba "$work/vrrpd-selinux.spec" \
    --define "_topdir $work" \
    --define "_rpmdir $out" \
    --define "_srcrpmdir $out" \
    --define "_rpmfilename %%{NAME}-%%{VERSION}-%%{RELEASE}.%%{ARCH}.rpm"
ls "$out/vrrpd-selinux-$version-1".{noarch,src}.rpm
