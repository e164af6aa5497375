#!/bin/bash
# Builds the Debian packages in target/packages: vrrpd, its debug symbols (vrrpd-dbgsym), and vrrpd-keepalived, which
# provides it under keepalived's name. ARCH is amd64 or arm64; packaging/program.sh describes the other variables.
set -euo pipefail
cd "$(dirname "$0")/../.."
needs=("dh (package debhelper)" "dpkg-deb (package dpkg)" "make (package make)")
libc=gnu
. packaging/program.sh

tree=$work/tree
mkdir "$tree"
cp -r packaging/debian packaging/completions docs/man "$tree/"
write_manual "$tree/manual"
mv "$tree/completions/vrrpd.bash" "$tree/completions/vrrpd"
install -m 755 "$program" "$tree/vrrpd"
install -m 755 packaging/upgrade-service packaging/create-user "$tree/"
cp packaging/systemd/vrrpd.sysusers "$tree/vrrpd.conf"
cp packaging/systemd/strict.conf "$tree/"
cp packaging/systemd/vrrpd.service "$tree/debian/vrrpd.service"
packaging/notices.sh "$target" "$program" > "$tree/notices.txt"
cat > "$tree/debian/changelog" << END
vrrpd ($version-1) unstable; urgency=medium

  * Built from source.

 -- The vrrpd maintainers <vrrpd@localhost>  $(LC_ALL=C date -R -u -d "@$SOURCE_DATE_EPOCH")
END
# The libraries of another architecture are not installed, so debian/rules has to be told where they are.
sysroot=
[ "$arch" = "$host_arch" ] || sysroot=$(packaging/sysroot.sh "$arch")
cd "$tree"
SYSROOT=$sysroot CC=${binutils}gcc DEB_BUILD_OPTIONS=nocheck dpkg-architecture --host-arch "$arch" --command debian/rules binary
mv "$work"/*deb "$out/"
ls "$out"/*deb
