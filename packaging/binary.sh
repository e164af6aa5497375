#!/bin/bash
# Builds vrrpd for one target and prints the path of the binary. With --check, it only runs `cargo check`.
#
#   packaging/binary.sh [--check] TARGET
#
#   x86_64-unknown-linux-gnu, aarch64-unknown-linux-gnu
#       Links to the system's OpenSSL and PCRE2. Building for another architecture than the host's needs Debian.
#   x86_64-unknown-linux-musl, aarch64-unknown-linux-musl, armv7-unknown-linux-musleabihf
#       Static, with OpenSSL and PCRE2 built from source. Zig provides the C compiler and musl.
#
# PROFILE names another cargo profile than `dist`. With CHECK_TOOLS=1, the script only reports missing tools.
set -euo pipefail
cd "$(dirname "$0")/.."
. packaging/tools.sh

action=build
if [ "${1:-}" = --check ]; then
    action=check
    shift
fi
[ $# = 1 ] || fail "usage: packaging/binary.sh [--check] TARGET"
target=$1
cpu=${target%%-*}
profile=${PROFILE:-dist}

needs=("cargo (https://rustup.rs)" "cc (package build-essential)" "readelf (package binutils)")
case $target in
    x86_64-unknown-linux-gnu | aarch64-unknown-linux-gnu)
        needs+=("pkg-config (package pkg-config)")
        if [ "$cpu" = "$HOSTTYPE" ]; then
            kind=native
        else
            kind=cross
            needs+=("$cpu-linux-gnu-gcc (package crossbuild-essential-$(debian_architecture "$cpu"))" "apt-get (Debian)")
        fi
        ;;
    x86_64-unknown-linux-musl | aarch64-unknown-linux-musl | armv7-unknown-linux-musleabihf)
        kind=static
        needs+=("cargo-zigbuild (packaging/install-tools.sh)" "make (package make)" "perl (package perl)")
        ;;
    *) fail "unknown target $target; the targets are listed at the top of this script" ;;
esac
require "${needs[@]}"
case $kind in
    # Without its development package, PCRE2 would silently be built from source.
    native) pkg-config --exists openssl libpcre2-8 || fail "missing: OpenSSL or PCRE2 (packages libssl-dev, libpcre2-dev)" ;;
    static) run_zig version > /dev/null 2>&1 || fail "missing: zig (packaging/install-tools.sh)" ;;
esac

cargo=(cargo "$action")
[ "$kind" != static ] || cargo=(cargo-zigbuild "${action/build/zigbuild}")
rustc_options=()
options=(--locked --bin vrrpd --target "$target" --profile "$profile")

has_standard_library() { compgen -G "$(rustc --print sysroot)/lib/rustlib/$target/lib/libstd-*.rlib" > /dev/null; }
has_standard_library || rustup target add "$target" >&2 2> /dev/null || true
if ! has_standard_library; then
    [ -d "$(rustc --print sysroot)/lib/rustlib/src/rust/library" ] ||
        fail "missing: Rust's standard library for $target (rustup target add $target), or its sources (rust-src)"
    # Building the standard library is an unstable feature of cargo.
    export RUSTC_BOOTSTRAP=1
    options+=("-Zbuild-std=std,panic_abort")
    if [ "$kind" = static ] && [ "$action" = build ]; then
        # Without rustup's copies of musl's startup files, the linker must use Zig's.
        cargo=(cargo-zigbuild rustc)
        rustc_options=(-- -Clink-self-contained=no)
    fi
fi
[ "${CHECK_TOOLS:-}" != 1 ] || exit 0

if [ "$kind" = static ]; then
    options+=(--features vendored)
    export OPENSSL_NO_VENDOR=0 PCRE2_SYS_STATIC=1
    # Zig forbids 512-bit vectors even in the functions of OpenSSL that run only on a CPU with AVX-512.
    export CFLAGS_x86_64_unknown_linux_musl=-mevex512
else
    export PCRE2_SYS_STATIC=0
fi
if [ "$kind" = cross ]; then
    sysroot=$(packaging/sysroot.sh "$(debian_architecture "$cpu")")
    suffix=${target//-/_}
    export "CARGO_TARGET_${suffix^^}_LINKER=$cpu-linux-gnu-gcc" "CC_$suffix=$cpu-linux-gnu-gcc" \
        "CFLAGS_$suffix=-I$sysroot/usr/include/$cpu-linux-gnu" "PKG_CONFIG_SYSROOT_DIR_$suffix=$sysroot" \
        "PKG_CONFIG_LIBDIR_$suffix=$sysroot/usr/lib/$cpu-linux-gnu/pkgconfig"
fi
"${cargo[@]}" "${options[@]}" "${rustc_options[@]}" >&2
[ "$action" = build ] || exit 0

[ "$profile" != dev ] || profile=debug
program=$(target_directory)/$target/$profile/vrrpd
if [ "$kind" = static ]; then
    ! links_to "$program" lib || fail "$program is not static; check RUSTFLAGS"
elif ! links_to "$program" libssl.so || ! links_to "$program" libpcre2-8.so; then
    fail "$program does not link to the system's OpenSSL and PCRE2; unset OPENSSL_STATIC and OPENSSL_DIR"
fi
echo "$program"
