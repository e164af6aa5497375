#!/bin/bash
# Prints the licences and copyright notices of everything that is compiled into a binary: the crates of Cargo.lock for its
# target, Rust's standard library, and the C libraries that it does not load from the system. Each distinct text is
# printed once, below the names of all its users.
#
#   packaging/notices.sh TARGET PROGRAM
set -euo pipefail
cd "$(dirname "$0")/.."
. packaging/tools.sh

[ $# = 2 ] || fail "usage: packaging/notices.sh TARGET PROGRAM"
target=$1 program=$2
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# take NAME FILE...: records that NAME uses these licence texts, which are identified by their content.
take() {
    local name=$1 file sum
    shift
    for file; do
        sum=$(tr -d '[:space:]' < "$file" | sha256sum | cut -d' ' -f1)
        [ -e "$work/$sum.text" ] || { cp "$file" "$work/$sum.text" && echo "$sum" >> "$work/order"; }
        echo "$name" >> "$work/$sum.names"
    done
}

# Find the source directory of each package. cargo prints its metadata as one line.
cargo metadata --locked --features vendored --format-version 1 --filter-platform "$target" |
    grep -o '"manifest_path":"[^"]*"' | cut -d'"' -f4 > "$work/manifests"
cargo tree --locked -p vrrpd --target "$target" --prefix none --no-dedupe --edges normal,no-proc-macro --format '{p}|{l}' |
    sort -u > "$work/crates"
while IFS='|' read -r package licence; do
    read -r name version _ <<< "$package"
    [[ $name != vrrpd && $name != vrrpd-* ]] || continue
    manifest=$(grep -F -m 1 "/$name-${version#v}/Cargo.toml" "$work/manifests") || fail "cannot find the sources of $name $version"
    mapfile -t texts < <(find "${manifest%/*}" -maxdepth 1 -type f -regextype posix-extended \
        -iregex '.*/(licen[cs]e|copying|copyright|notice|unlicense)[^/]*' | sort)
    [ ${#texts[@]} -gt 0 ] || fail "$name $version ($licence) has no license file in its sources"
    take "$name ${version#v} ($licence)" "${texts[@]}"
done < "$work/crates"

# A distribution's compiler may lack this page. Apache-2.0, which is included anyway, then covers the standard library.
page=$(rustc --print sysroot)/share/doc/rust/COPYRIGHT-library.html
if [ -e "$page" ]; then
    sed -e 's/<[^>]*>//g' -e 's/&lt;/</g; s/&gt;/>/g; s/&quot;/"/g; s/&#39;/'"'"'/g; s/&amp;/\&/g' "$page" |
        cat -s > "$work/rust"
    take "The standard library of $(rustc --version | cut -d' ' -f1,2) (MIT OR Apache-2.0)" "$work/rust"
fi

# sources_of CRATE: prints the directory of a crate that contains a C library.
sources_of() {
    local manifest
    manifest=$(grep -m 1 "/$1-[0-9][^/]*/Cargo.toml" "$work/manifests") || fail "cannot find the sources of $1"
    echo "${manifest%/*}"
}

if ! links_to "$program" libssl.so; then
    sources=$(sources_of openssl-src)
    take "OpenSSL ${sources##*+} (Apache-2.0)" "$sources/openssl/LICENSE.txt"
fi
if ! links_to "$program" libpcre2-8.so; then
    # The crate omits the licence files of PCRE2 and its JIT compiler, but each source file begins with the licence.
    sources=$(sources_of pcre2-sys)/upstream
    sed '/^\*\//q' "$sources/src/pcre2_compile.c" > "$work/pcre2"
    sed '/^ \*\//q' "$sources/deps/sljit/sljit_src/sljitLir.h" > "$work/sljit"
    take "PCRE2 (BSD-3-Clause)" "$work/pcre2"
    take "sljit, the JIT compiler of PCRE2 (BSD-2-Clause)" "$work/sljit"
fi
if [[ $target == *-musl* ]]; then
    # The path is relative if Zig is installed below the current directory.
    sources=$(run_zig env | sed -n 's/.*lib_dir.*"\(.*\)",$/\1/p') || fail "missing: zig (pip install ziglang)"
    take "musl (MIT)" "$sources/libc/musl/COPYRIGHT"
    take "LLVM's libunwind (Apache-2.0 WITH LLVM-exception)" "$sources/libunwind/LICENSE.TXT"
    take "Zig's runtime library (MIT)" "$sources/../LICENSE"
fi

printf 'vrrpd is licensed under the Apache License 2.0. It includes third-party software under the licenses below.\n'
while read -r sum; do
    printf '\n%s\n' "$(printf '=%.0s' {1..100})"
    sort -u "$work/$sum.names"
    printf '\n'
    cat "$work/$sum.text"
done < "$work/order"
