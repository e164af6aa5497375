# The part that all packages share. Each build.sh sources this file from the root of the repository.
#
# The user can set:
#   ARCH          amd64, arm64 or, for the static binary, armhf; the default is the host's architecture
#   VRRPD         a prebuilt binary for that architecture
#   OUT           another output directory than target/packages
#   CHECK_TOOLS   1 to stop after reporting missing tools
#
# Input: the array `needs`, with each required command and its Debian package; and `libc`, which is gnu or musl. Output:
# `program`, the daemon with its debug symbols; `arch`; Rust's `target`; `binutils`, the prefix of strip and objcopy for
# that target; `version`; `out`, the output directory; and `work`, a temporary directory.
# shellcheck shell=bash disable=SC2034,SC2154
. packaging/tools.sh

host_arch=$(debian_architecture "$HOSTTYPE")
arch=${ARCH:-$host_arch}
case $arch-$libc in
    amd64-*) target=x86_64-unknown-linux-$libc binutils=x86_64-linux-gnu machine=X86-64 ;;
    arm64-*) target=aarch64-unknown-linux-$libc binutils=aarch64-linux-gnu machine=AArch64 ;;
    armhf-musl) target=armv7-unknown-linux-musleabihf binutils=arm-linux-gnueabihf machine=ARM ;;
    *) fail "cannot build for ARCH=$arch; use amd64 or arm64, or armhf with packaging/static/build.sh" ;;
esac
if [ "$arch" = "$host_arch" ]; then
    binutils=
    needs+=("strip (package binutils)")
else
    needs+=("$binutils-strip (package binutils-${binutils/_/-})")
    binutils+=-
fi

# Report missing tools before the build, which takes minutes.
missing=0
require "cargo (https://rustup.rs)" "${needs[@]}" || missing=1
[ -n "${VRRPD:-}" ] || CHECK_TOOLS=1 packaging/binary.sh "$target" || missing=1
[ "$missing" = 0 ] || exit 1
[ "${CHECK_TOOLS:-}" != 1 ] || exit 0

version=$(sed -n 's/^version = "\(.*\)"/\1/p' Cargo.toml | head -1)
out=$(realpath -m "${OUT:-target/packages}")
mkdir -p "$out"
program=${VRRPD:-$(packaging/binary.sh "$target")}
program=$(realpath -e "$program")
[[ $(LC_ALL=C readelf --file-header "$program") =~ Machine:[^:]*\ $machine ]] || fail "$program is not built for $arch"
if [ "$libc" = musl ] && links_to "$program" lib; then
    fail "$program is not static; build it with packaging/binary.sh $target"
fi
if [ "$libc" = gnu ] && ! links_to "$program" libssl.so; then
    echo "$0: warning: $program contains its own OpenSSL, which the system's updates do not patch" >&2
fi
# Make the packages reproducible.
SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git log -1 --format=%ct 2> /dev/null || echo 0)}
export SOURCE_DATE_EPOCH
umask 022
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# Writes the documentation, as Markdown and HTML, and the examples into the new directory $1.
write_manual() {
    cargo run --quiet --locked -p vrrpd-manual --example html "$1"
}

# Installs the binary as $1. Static artifacts have no separate package for symbols, so it keeps the function names for
# backtraces.
install_static_program() {
    "${binutils}strip" --strip-debug -o "$1" "$program"
    chmod 755 "$1"
}

# write_tar DIRECTORY MEMBER: prints a reproducible archive.
write_tar() {
    tar --sort=name --mtime="@$SOURCE_DATE_EPOCH" --owner=0 --group=0 --numeric-owner -C "$1" -cf - "$2"
}
