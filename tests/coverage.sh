#!/bin/bash
# Measures which lines of src/ the tests execute, including those in the daemons of the network tests, and writes the
# reports to target/coverage. Run as root. With arguments, it measures that command instead of the test suite.
#
# It needs llvm-cov and llvm-profdata of rustc's LLVM version: `rustup component add llvm-tools`, or set LLVM_BIN.
set -euo pipefail
cd "$(dirname "$0")/.."
. tests/setup/common.sh
. tests/setup/stages.sh

llvm=${LLVM_BIN:-$(rustc --print target-libdir)/../bin}
[ -x "$llvm/llvm-cov" ] || fail "$llvm/llvm-cov is missing; set LLVM_BIN, or run: rustup component add llvm-tools"
# This comes first, because the released versions that it builds must not be instrumented.
[ $# -gt 0 ] || tests/setup/all.sh

reports=$target/coverage
mkdir -p "$reports"
# Unlike RUSTFLAGS, a wrapper does not rebuild the dependencies. Processes share their counters, so updates are atomic.
export RUSTC_WORKSPACE_WRAPPER=$reports/rustc
cat > "$RUSTC_WORKSPACE_WRAPPER" << 'WRAPPER'
#!/bin/sh
exec "$@" -C instrument-coverage -C llvm-args=-runtime-counter-relocation \
    -C llvm-args=-instrprof-atomic-counter-update-all
WRAPPER
chmod +x "$RUSTC_WORKSPACE_WRAPPER"

# Not in the target directory, which the unprivileged users of some tests may be unable to reach.
counters=$(mktemp -d)
trap 'rm -rf "$counters"' EXIT
chmod 755 "$counters"
# With %c, a process maps the file before `main` and writes nothing at exit, so its counts survive a change of user,
# seccomp, `execve` and SIGKILL. With %m, each binary has one file.
export LLVM_PROFILE_FILE=$counters/%m%c.profraw

binaries=$(cargo test --locked --no-run --lib --test offline --test fuzz --test simulation --test system \
    --message-format json-render-diagnostics | sed -n 's/.*"executable":"\([^"]*\)".*/\1/p')
objects=()
while read -r binary; do
    objects+=(--object "$binary")
    # Creates the binary's file, so that it can be made writable for processes that start without root.
    "$binary" --help &> /dev/null || true
done <<< "$binaries"
chmod 666 "$counters"/*

if [ $# -gt 0 ]; then
    stage "$*" "$@"
else
    stage "cargo test" cargo test --locked --no-fail-fast --quiet --lib --test offline --test fuzz --test simulation
    # A guest of tests/guest/run.sh cannot return its counters, and the other omitted tests need keepalived 2.4.3.
    stage "system tests" tests/run.sh only \
        -E 'test(/^guest::reloads::/) | not test(/^guest::|::keepalived_2_4::|^compat::beside_keepalived::/)'
fi

"$llvm/llvm-profdata" merge --sparse "$counters"/*.profraw --output "$reports/profile"
options=(--instr-profile "$reports/profile" "${objects[@]}"
    --ignore-filename-regex '([/_]tests|/test_support|/fuzz)\.rs$' --sources src)
"$llvm/llvm-cov" show --format html --show-instantiations=false --output-dir "$reports/html" "${options[@]}"
"$llvm/llvm-cov" export --format lcov "${options[@]}" > "$reports/lcov.info"
"$llvm/llvm-cov" report "${options[@]}" > "$reports/summary.txt"
notes=("$(awk '$1 == "TOTAL" { print $10, "of", $8 }' "$reports/summary.txt") lines were executed; see $reports.")
summarize
