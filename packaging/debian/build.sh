#!/bin/bash
# Builds the Debian packages in target/packages: vrrpd, its debug symbols (vrrpd-dbgsym), and vrrpd-keepalived, which
# provides it under keepalived's name. Needs debhelper. VRRPD names a prebuilt binary, and OUT another output directory.
set -euo pipefail
cd "$(dirname "$0")/../.."
needs=("dh (package debhelper)" "dpkg-deb (package dpkg)" "make (package make)")
. packaging/program.sh

tree=$work/tree
mkdir "$tree"
cp -r packaging/debian packaging/completions docs/man "$tree/"
write_manual "$tree/manual"
mv "$tree/completions/vrrpd.bash" "$tree/completions/vrrpd"
install -m 755 "$program" "$tree/vrrpd"
install -m 755 packaging/upgrade-service "$tree/upgrade-service"
cp packaging/systemd/vrrpd.service "$tree/debian/vrrpd.service"
packaging/notices.sh > "$tree/notices.txt"
unit_for_keepalived > "$tree/debian/vrrpd-keepalived.keepalived.service"
cat > "$tree/debian/changelog" << END
vrrpd ($version-1) unstable; urgency=medium

  * Built from source.

 -- The vrrpd maintainers <vrrpd@localhost>  $(LC_ALL=C date -R -u -d "@$SOURCE_DATE_EPOCH")
END
(cd "$tree" && debian/rules binary)
mv "$work"/*deb "$out/"
ls "$out"/*deb
