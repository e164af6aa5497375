#!/bin/bash
# Writes functions.ld anew: the functions that a daemon runs after its start, which the linker is to put side by side.
#
#   packaging/order/make.sh [PROGRAM...]
#
# Each PROGRAM is a vrrpd with its symbols; without any, those of both profiles are built. Needs what count.sh needs.
set -euo pipefail

here=$(dirname "$(readlink -f "$0")")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
if [ $# -eq 0 ]; then
    cd "$here/../.."
    for profile in dist release; do
        VRRPD_SYMBOLS=1 CARGO_PROFILE_DIST_STRIP=false cargo build --profile $profile --target-dir target/symbols
    done
    set -- target/symbols/{dist,release}/vrrpd
fi
for program; do
    echo "$program:"
    "$here/count.sh" "$program" "$(mktemp -d -p "$work")"
done

# Of those that took instructions themselves, without the hashes that change from build to build.
functions() {
    awk '/^fn=/ { name = substr($0, 4) } /^calls=/ { getline; next } /^[0-9+*-]/ && name ~ /^_[ZR]/ { print name }' "$@" |
        sed -E "s/'[0-9]+$//; s/\.llvm\..*//; s/17h[0-9a-f]{16}E.*/17h/; /^_R/s/Cs[0-9A-Za-z]+_/Cs*_/g" | LC_ALL=C sort -u
}
{
    echo '/* Made by make.sh. What is missing here, or is gone from the program, costs memory and nothing else. */'
    echo 'SECTIONS { .text.ordered : {'
    for part in adverts failover reload reading; do
        echo "/* $part */"
        functions "$work"/*/$part* | sed 's/.*/*(.text.&*)/'
        # What the compiler takes for rare runs in each of the other parts.
        [ $part != adverts ] || echo '*(.text.unlikely.*)'
    done | awk '!seen[$0]++'
    echo '} } INSERT BEFORE .text;'
} > "$work/functions.ld"
cp "$work/functions.ld" "$here"
