#!/bin/bash
# Builds the released version of vrrpd from this repository's history, once, and prints the path of the binary.
#
#   tests/upgrade/released.sh [--available]
#
# With --available it builds nothing, and exits with 1 if the history lacks that commit (a shallow clone, a source archive).
set -euo pipefail
cd "$(dirname "$0")/../.."

commit=788821e
directory=$(realpath -m "${CARGO_TARGET_DIR:-target}")/released-$commit

if [ ! -x "$directory/vrrpd" ]; then
    if ! git cat-file -e "$commit^{commit}" 2> /dev/null; then
        echo "tests/upgrade/released.sh: commit $commit is not in this clone; run git fetch --unshallow, or set RELEASED_VRRPD" >&2
        exit 1
    fi
    [ "${1:-}" != --available ] || exit 0
    rm -rf "$directory"
    mkdir -p "$directory/source"
    git archive "$commit" | tar -x -C "$directory/source"
    # The default target directory is inside this workspace, and cargo rejects a package there that is not a member.
    printf '\n[workspace]\n' >> "$directory/source/Cargo.toml"
    # Unoptimised, which takes a third of the time. The stored formats do not depend on the profile.
    CARGO_PROFILE_DEV_DEBUG=0 CARGO_INCREMENTAL=0 cargo build --quiet --locked --bin vrrpd \
        --manifest-path "$directory/source/Cargo.toml" --target-dir "$directory/source/target" >&2
    mv "$directory/source/target/debug/vrrpd" "$directory/vrrpd"
    rm -rf "$directory/source"
fi
echo "$directory/vrrpd"
