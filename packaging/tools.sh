# Functions for the packaging scripts, which source this file from the root of the repository.
# shellcheck shell=bash

# packaging/install-tools.sh puts the tools from PyPI here.
PATH=$PWD/target/tools/bin:$PATH

fail() {
    printf '%s: %s\n' "$0" "$*" >&2
    exit 1
}

# require 'COMMAND (WHERE TO GET IT)'...: names every command that is missing, and fails if there is one.
require() {
    local need status=0
    for need; do
        command -v "${need%% *}" > /dev/null || { echo "$0: missing: $need" >&2; status=1; }
    done
    return "$status"
}

# Prints the directory for cargo's output and for downloads.
target_directory() {
    realpath -m "${CARGO_TARGET_DIR:-target}"
}

# links_to PROGRAM LIBRARY: whether PROGRAM loads a shared library whose name begins with LIBRARY.
links_to() {
    [[ $(LC_ALL=C readelf --dynamic "$1") == *"Shared library: [$2"* ]]
}

# Runs Zig, which is either a program or the Python package `ziglang`. cargo-zigbuild tries them in the same order.
run_zig() {
    if python3 -c 'import ziglang' 2> /dev/null; then python3 -m ziglang "$@"; else zig "$@"; fi
}

# debian_architecture CPU: prints the name that Debian uses for the first part of a Rust target.
debian_architecture() {
    case $1 in
        x86_64) echo amd64 ;;
        aarch64) echo arm64 ;;
        arm | armv7) echo armhf ;;
        *) echo "$1" ;;
    esac
}

# start_build DEFAULT_OUT: sets `version`; `out`, the output directory; and `work`, a temporary directory.
# shellcheck disable=SC2034
start_build() {
    version=$(sed -n 's/^version = "\(.*\)"/\1/p' Cargo.toml | head -1)
    out=$(realpath -m "${OUT:-$1}")
    mkdir -p "$out"
    # Make the packages reproducible. In a source archive, every file has the time of the commit.
    SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git log -1 --format=%ct 2> /dev/null || stat -c %Y Cargo.toml)}
    export SOURCE_DATE_EPOCH
    umask 022
    work=$(mktemp -d)
    trap 'rm -rf "$work"' EXIT
}

# write_tar DIRECTORY MEMBER: prints a reproducible archive.
write_tar() {
    tar --sort=name --mtime="@$SOURCE_DATE_EPOCH" --owner=0 --group=0 --numeric-owner -C "$1" -cf - "$2"
}
