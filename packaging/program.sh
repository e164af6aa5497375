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

# Report an unusable output directory before the build too.
mkdir -p "${OUT:-target/packages}"
program=${VRRPD:-$(packaging/binary.sh "$target")}
program=$(realpath -e "$program")
[[ $(LC_ALL=C readelf --file-header "$program") =~ Machine:[^:]*\ $machine ]] || fail "$program is not built for $arch"
if [ "$libc" = musl ] && links_to "$program" lib; then
    fail "$program is not static; build it with packaging/binary.sh $target"
fi
if [ "$libc" = gnu ] && ! links_to "$program" libssl.so; then
    echo "$0: warning: $program contains its own OpenSSL, which the system's updates do not patch" >&2
fi
start_build target/packages
# The recipes run cargo in a copy of the sources, where rustup's override for this directory would not apply.
if toolchain=$(rustup show active-toolchain 2> /dev/null); then export RUSTUP_TOOLCHAIN=${toolchain%% *}; fi

# Installs the binary as $1. Archives and images have no separate package for symbols, so it keeps the function names
# for backtraces.
install_program() {
    "${binutils}strip" --strip-debug -o "$1" "$program"
    chmod 755 "$1"
}
