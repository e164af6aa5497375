#!/bin/bash
# Runs vrrpd's tests; see tests/README.md. On Debian and its derivatives it first installs the missing packages. It
# never starts, stops or restarts a service of the host.
set -euo pipefail
cd "$(dirname "$0")/.."
. tests/setup/common.sh
. tests/setup/prerequisites.sh
. tests/setup/stages.sh

usage="usage, as root:
  tests/run.sh               cargo test, and real daemons in at least one scenario for each feature
  tests/run.sh all           every test
  tests/run.sh only NAME...  the system tests whose names contain NAME; also takes options of cargo nextest run
KEEPALIVED=PATH selects the keepalived to test against."

case $* in
    '' | all | 'only '?*) ;;
    -h | --help) echo "$usage" && exit ;;
    *) fail "$usage" ;;
esac
[ $EUID -eq 0 ] || fail "these tests need root, unlike \`cargo test\`; run: $(sudo_command "$@")"
# An ordinary user's PATH, which sudo passes on, lacks the directories of the peers.
export PATH=$PATH:/usr/local/sbin:/usr/sbin:/sbin
# Some tests run their scripts as other users.
umask 022

# Keeps the history files of the daemons under test out of /var/lib/vrrpd.
STATE_DIRECTORY=$(mktemp -d)
export STATE_DIRECTORY
clean_up() {
    rm -rf "$STATE_DIRECTORY"
    # Files of root in these directories would break the user's next build.
    for directory in "$target" "${CARGO_HOME:-$HOME/.cargo}"; do
        if [ "${SUDO_UID:-0}" != 0 ] && [ "$(stat -c %u "${directory%/*}")" = "$SUDO_UID" ] && [ -d "$directory" ]; then
            chown -R --from=0 "$SUDO_UID:$SUDO_GID" "$directory"
        fi
    done
}
trap clean_up EXIT

require_rust "$@"
require_namespaces
stage "install packages" tests/setup/default.sh
require_namespaces veth bridge macvlan
unshare --net nft add table ip test || fail "nftables does not work; run: apt-get install nftables && modprobe nf_tables"
require_c_toolchain
read -r _ peer_version _ < <("${KEEPALIVED:-keepalived}" -v 2>&1) || true
if [[ $peer_version != v[0-9]* ]] || ! is_at_least v2.2 "$peer_version"; then
    fail "${KEEPALIVED:-keepalived} is not keepalived 2.2 or later; set KEEPALIVED, or run: apt-get install keepalived"
fi
nextest=$(tests/setup/nextest.sh)
notes=("The peer was keepalived $peer_version.")
options=(--locked "${features[@]}")

# system_tests PROFILE ARGUMENT...: runs a profile of .config/nextest.toml.
system_tests() { "$nextest" nextest run "${options[@]}" --test system --profile "$@"; }

# leave_out FILTERSET REASON: removes tests from $runnable, and counts them in the summary.
leave_out() {
    local count
    count=$("$nextest" nextest list "${options[@]}" --cargo-quiet --test system -E "$1" | grep -c '::.*::') || true
    notes+=("$count tests were left out, because $2.")
    runnable+=" - $1"
}

chaos_binary() {
    cargo test "${options[@]}" --bench chaos --no-run --quiet --message-format json |
        sed -n 's|.*"executable":"\([^"]*/deps/chaos-[^"]*\)".*|\1|p'
}

default_tier() {
    stage "build" cargo test "${options[@]}" --no-run --lib --test offline --test fuzz --test simulation --test system
    stage "cargo test" cargo test "${options[@]}" --no-fail-fast --quiet
    stage "a scenario for each feature" system_tests features
}

all_tiers() {
    local runnable='all()'
    in_background tests/setup/all.sh
    stage "build" cargo test "${options[@]}" --no-run --lib --test '*' --bench chaos
    stage "install, download and build the other peers" wait_for_background
    [ "$peer_version" = v2.4.3 ] ||
        leave_out 'test(/::keepalived_2_4::|^compat::beside_keepalived::/)' "KEEPALIVED is not version 2.4.3"
    [[ $peer_version = v2.4.3 || $peer_version = v2.2.7 ]] ||
        leave_out 'test(/^compat::(parity|differential)::/)' "KEEPALIVED is neither version 2.2.7 nor 2.4.3"
    tests/setup/released.sh --available || leave_out 'test(::released::)' "this clone lacks the released commits"

    stage "cargo test" cargo test "${options[@]}" --no-fail-fast --quiet
    # These simulations only compute, so they can use the CPU time in which the other tests wait.
    in_background chrt --idle 0 cargo test "${options[@]}" --test soak
    stage "system tests" system_tests default --test allocations -E "$runnable"
    PEER=vrrpd stage "failovers between two vrrpd" system_tests two-vrrpd
    IN_CONTAINER=1 stage "failovers and VMACs with a container's restrictions" system_tests container
    SUBJECT=keepalived stage "conformance of keepalived, as a control" system_tests conformance
    stage "failover demonstration" cargo run "${options[@]}" --profile test --example failover
    stage "long simulations" wait_for_background
    # Started without cargo, which would wait for the lock of the build below.
    in_background "$(chaos_binary)" --bench 100
    # OpenSSL ignores the optimization level of the profile.
    export CFLAGS=-O0
    # Only the libraries, because the binary is in use.
    stage "build with the vendored OpenSSL" chrt --idle 0 cargo build --locked --profile test --features vendored --lib
    stage "random faults for 100 s" wait_for_background
    stage "TLS with the vendored OpenSSL" system_tests tls --features vendored --lib
}

case ${1:-} in
    '') default_tier ;;
    all) all_tiers ;;
    only) stage "${*:2}" system_tests default "${@:2}" ;;
esac
summarize
