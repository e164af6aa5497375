#!/bin/bash
# Prints the path of a working QEMU: the installed one, or else a private copy of Debian's.
#
#   tests/setup/qemu.sh [x86_64|aarch64]
#
# The copy is unpacked once under the target directory, together with the libraries that the host lacks.
# It is not installed because that can remove packages of the host: Debian 12's QEMU conflicts with the qemu-utils from
# backports.
set -euo pipefail
name=qemu-system-${1:-x86_64}
# The copy looks for its modules and firmware beside itself, so it needs these packages even if the host has them.
data=(qemu-system-common qemu-system-data ipxe-qemu)
case ${1:-x86_64} in
    x86_64) emulator=qemu-system-x86 copy=qemu data+=(seabios) ;;
    aarch64) emulator=qemu-system-arm copy=qemu-arm ;;
    *) echo "usage: $0 [x86_64|aarch64]" >&2; exit 2 ;;
esac
command -v "$name" && exit
cd "$(dirname "$0")/../.."
. tests/setup/common.sh

directory=$downloads/$copy
qemu=$directory/root/$name
mkdir -p "$directory"

# Downloads the packages that an installation of QEMU would add or change into the current directory.
download() {
    local packages
    packages=$(LC_ALL=C apt-get --simulate --no-install-recommends install "$emulator" | awk '$1 == "Inst" { print $2 }')
    # shellcheck disable=SC2086  # One argument per package.
    [ -n "$packages" ] && apt-get -qq -o APT::Sandbox::User="$(id -un)" -o Acquire::Retries=3 download $packages "${data[@]}"
}

# `--version` would succeed without the module that emulates the CPU.
starts() { "$qemu" -machine none -accel tcg -display none -monitor stdio <<< quit > /dev/null; }

fetch() {
    command -v apt-get > /dev/null || { echo "$0: install $name"; exit 1; }
    rm -rf "$directory/new" "$directory/root"
    mkdir "$directory/new"
    cd "$directory/new"
    # The package lists may be missing or out of date.
    download 2> /dev/null || { apt-get -qq update && download; }
    for package in ./*.deb; do dpkg-deb --extract "$package" root; done
    cat > "root/$name" << 'WRAPPER'
#!/bin/sh
root=$(dirname "$0")
export LD_LIBRARY_PATH="$root/usr/lib/x86_64-linux-gnu:$root/lib/x86_64-linux-gnu"
export QEMU_MODULE_DIR="$root/usr/lib/x86_64-linux-gnu/qemu"
exec "$root/usr/bin/${0##*/}" \
    -L "$root/usr/share/qemu" -L "$root/usr/share/seabios" -L "$root/usr/lib/ipxe/qemu" "$@"
WRAPPER
    chmod +x "root/$name"
    mv root "$directory"
    cd "$directory"
    rm -rf new
    starts
}

# A copy also stops working when a library that the host had is removed.
starts 2> /dev/null || fetch >&2
echo "$qemu"
