#!/bin/bash
# Fuzzes one target: lines (the configuration's line reader), model (the whole configuration reader), packet (VRRP
# packets) or agentx (SNMP requests).
#
#   tests/fuzz/run.sh TARGET [SECONDS]    # default: 30 minutes; failing inputs are saved in target/fuzz/artifacts
#
# Needs a nightly compiler and cargo-fuzz, which requires a package of its own. That package is generated here: in the
# repository, `cargo install --git` would find two packages with binaries and ask which one to install.
set -euo pipefail
cd "$(dirname "$0")/../.."

target=${1:-}
[ -f "tests/fuzz/targets/$target.rs" ] || {
    echo "usage: tests/fuzz/run.sh $(basename -s .rs tests/fuzz/targets/*.rs | paste -sd'|') [SECONDS]" >&2
    exit 1
}
package=$PWD/target/fuzz
mkdir -p "$package/found/$target"
cp Cargo.lock "$package/"
cat > "$package/Cargo.toml" << END_OF_MANIFEST
[package]
name = "vrrpd-fuzz"
version = "0.0.0"
edition = "2024"

[package.metadata]
cargo-fuzz = true

[workspace]

[dependencies]
libfuzzer-sys = "0.4"
vrrpd = { path = "$PWD" }
vrrpd-config = { path = "$PWD/src/config" }
vrrpd-control = { path = "$PWD/src/control" }
vrrpd-proto = { path = "$PWD/src/proto" }

[profile.release]
debug = "line-tables-only"
overflow-checks = true

$(for file in tests/fuzz/targets/*.rs; do
    printf '[[bin]]\nname = "%s"\npath = "%s"\ntest = false\ndoc = false\n\n' "$(basename -s .rs "$file")" "$PWD/$file"
done)
END_OF_MANIFEST
cargo +nightly fuzz run --fuzz-dir "$package" "$target" "$package/found/$target" "$PWD/tests/fuzz/seeds/$target" -- \
    -dict="$PWD/tests/fuzz/keywords.dict" -timeout=10 -rss_limit_mb=2048 -max_len=4096 -max_total_time="${2:-1800}"
