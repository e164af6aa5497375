#!/bin/bash
# Fuzzes with libFuzzer. Needs a C++ compiler, but neither a nightly Rust nor cargo-fuzz.
#
#   tests/fuzz/run.sh TARGET [SECONDS]   # fuzz for 10 minutes by default; TARGET may be `all`
#   tests/fuzz/run.sh merge TARGET       # copy the best new inputs to tests/fuzz/seeds/TARGET; TARGET may be `all`
#
# New inputs are kept in target/fuzz/found and failing ones in target/fuzz/crashes. FUZZ_DIR replaces target/fuzz.
# The fuzzer's package is generated there: in the repository, `cargo install --git` would find two binaries and fail.
set -euo pipefail
cd "$(dirname "$0")/../.."
root=$PWD
work=$(realpath -m "${FUZZ_DIR:-target/fuzz}")
host=$(rustc -vV | sed -n 's/^host: //p')
fuzzer=$work/target/$host/debug/fuzzer
# Every CI run replays the corpora, so `merge` keeps each within these limits.
max_files=40 max_bytes=100000

build() {
    cp Cargo.lock "$work/"
    cat > "$work/Cargo.toml" << END_OF_MANIFEST
[package]
name = "vrrpd-fuzz"
version = "0.0.0"
edition = "2024"

[workspace]

[[bin]]
name = "fuzzer"
path = "$root/tests/fuzz/fuzzer.rs"

[dependencies]
libfuzzer-sys = "0.4"
vrrpd = { path = "$root" }
$(for crate in config control doctor model proto sys; do echo "vrrpd-$crate = { path = \"$root/src/$crate\" }"; done)
$(for crate in chrono serde_json tokio tracing tracing-subscriber; do
    echo "$crate = { version = \"*\", default-features = false }"
done)

# The dev profile has overflow checks and debug assertions.
[profile.dev]
opt-level = 1
debug = "line-tables-only"
END_OF_MANIFEST
    local flags="--cfg fuzzing -Cpasses=sancov-module" option
    for option in level=3 inline-8bit-counters pc-table trace-compares; do
        flags+=" -Cllvm-args=-sanitizer-coverage-$option"
    done
    # With --target, the flags do not apply to build scripts.
    (cd "$work" && RUSTFLAGS=$flags cargo build --target "$host" --target-dir target)
}

fuzz() {
    local dictionary=tests/fuzz/dictionaries/$1.dict options=()
    [ ! -f "$dictionary" ] || options=(-dict="$dictionary")
    # The entropic schedule is slow with tens of thousands of covered blocks, and a custom mutator turns len_control off.
    FUZZ_TARGET=$1 "$fuzzer" "${options[@]}" -entropic=0 -len_control=100 -timeout=10 -max_total_time="$seconds" \
        -artifact_prefix="$work/crashes/$1-" "$work/found/$1" "tests/fuzz/seeds/$1"
}

# Adds the inputs that cover the most new code, as far as the limits allow. It never removes a seed.
merge() {
    local seeds=tests/fuzz/seeds/$1 merged=$work/merged input
    rm -rf "$merged" "$merged.log"
    cp -r "$seeds" "$merged"
    FUZZ_TARGET=$1 "$fuzzer" -merge=1 -use_counters=0 -merge_control_file="$merged.log" "$merged" "$work/found/$1"
    # The control file lists the inputs, then "COV INDEX BLOCK..." with the blocks that each was the first to reach.
    awk 'NR == 2 { seeds = $1 } NR > 2 && /^\// { path[NR - 3] = $0 } $1 == "COV" && $2 >= seeds && NF > 2 { print NF, path[$2] }' \
        "$merged.log" | sort -rn | while read -r _ input; do
        if (($(find "$seeds" -type f | wc -l) < max_files && $(cat "$seeds"/* "$input" | wc -c) <= max_bytes)); then
            cp "$input" "$seeds/$(basename "$input" | cut -c-12)"
        fi
    done
}

action=fuzz
[ "${1:-}" != merge ] || { action=merge; shift; }
targets=("${1:-}") seconds=${2:-600}
mapfile -t known < <(ls tests/fuzz/seeds)
if [ "${targets[0]}" = all ]; then
    targets=("${known[@]}")
elif [[ " ${known[*]} " != *" ${targets[0]} "* ]]; then
    echo "usage: tests/fuzz/run.sh [merge] TARGET [SECONDS], where TARGET is one of: all ${known[*]}" >&2
    exit 1
fi
mkdir -p "$work/crashes"
build
failed=()
for target in "${targets[@]}"; do
    mkdir -p "$work/found/$target"
    if [ $action = merge ]; then merge "$target"; else fuzz "$target" || failed+=("$target"); fi
done
[ ${#failed[@]} -eq 0 ] || { echo "failed: ${failed[*]}; the inputs are in $work/crashes" >&2; exit 1; }
