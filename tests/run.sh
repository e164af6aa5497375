#!/bin/bash
# Runs every test of vrrpd on this machine. On Debian and its derivatives it first installs the missing packages; it
# never starts, stops or restarts a service of the host.
# Needs root: the tests create network namespaces, move addresses and start daemons in them.
# KEEPALIVED=PATH names the keepalived to test against (default: the one on PATH). A few tests need keepalived 2.4; with
# an older one, the last line says how many were left out.
# SUBJECT=keepalived runs the tests against keepalived itself, as a control.
set -euo pipefail
cd "$(dirname "$0")/.."

heading() { printf '== %s (at %s s)\n' "$*" "$SECONDS"; }
fail() { printf 'tests/run.sh: %s\n' "$*" >&2; exit 1; }

[ "$(id -u)" -eq 0 ] || fail "not root: the tests create network namespaces; run it as root (or with sudo)"
command -v cargo >/dev/null || fail "cargo is missing: see https://rustup.rs"

scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
# Keeps the history files of the daemons under test out of /var/lib/vrrpd.
export STATE_DIRECTORY=$scratch/state
mkdir "$STATE_DIRECTORY"

# Runs the network tests that match the filters. Most of them wait, so more of them run at a time than there are CPUs.
# Those in a module named `exclusive` overload the machine or need an idle one, and run one at a time afterwards.
network_tests() {
    local exclusive
    cargo test --release --test netns -- --test-threads="${LAB_THREADS:-10}" --skip exclusive:: "$@"
    mapfile -t exclusive < <(list_tests "$@" | grep exclusive::)
    [ ${#exclusive[@]} -eq 0 ] || cargo test --release --test netns -- --test-threads=1 --exact "${exclusive[@]}"
}

# Prints the names of the network tests that match the filters.
list_tests() {
    cargo test --quiet --release --test netns -- --list "$@" | sed -n 's/: test$//p'
}

count_tests() {
    list_tests "$@" | wc -l
}

# in_background NAME COMMAND...: starts a command, whose output and exit status `wait_for NAME` passes on.
declare -A background
in_background() {
    "${@:2}" > "$scratch/$1.log" 2>&1 &
    background[$1]=$!
}

wait_for() {
    local status=0
    wait "${background[$1]}" || status=$?
    cat "$scratch/$1.log"
    return "$status"
}

has_released_version() {
    [ -n "${RELEASED_VRRPD:-}" ] || tests/upgrade/released.sh --available
}

# Builds everything before any daemon runs, whose timing the compiler would disturb.
build() {
    cargo test --release --workspace --no-run || return
    if [ -z "${RELEASED_VRRPD:-}" ] && has_released_version; then tests/upgrade/released.sh; fi
}

# The installation leaves most of the CPU time free.
in_background build build
tests/install-packages.sh build-essential keepalived frr tcpdump tshark nftables iproute2 iputils-arping iputils-ping \
    python3-scapy procps openssl user-mode-linux kmod ipvsadm busybox-static libip4tc2 libip6tc2 libkmod2 libmagic1 \
    prometheus dbus snmpd snmp snmptrapd corosync etcd-server patroni python3-etcd postgresql curl fence-agents \
    resource-agents bird2 conntrackd conntrack systemd haproxy binutils sudo openssh-client openssh-sftp-server \
    dropbear-bin

# Download QEMU now: some tests start it inside a network namespace, where nothing can be downloaded.
tests/guest/qemu.sh > /dev/null || fail "cannot download QEMU"
# The download runs while the tests are built.
tests/newest-etcd.sh > /dev/null 2>&1 &

[ -n "${KEEPALIVED:-}" ] || command -v keepalived >/dev/null || fail "keepalived is missing; the tests use it as the peer"
heading "peer: ${KEEPALIVED:-$(command -v keepalived)}, subject: ${SUBJECT:-vrrpd}"
# The first attempt fails if the compiler had yet to be installed.
wait_for build || build
heading "all tests except the network tests"
cargo test --release --workspace --lib --bins --examples
cargo test --release --doc
for test in tests/*.rs tests/*/main.rs; do
    name=${test#tests/} name=${name%/main.rs} name=${name%.rs}
    case $name in
        netns | long | allocations | health_checks) ;;
        *) cargo test --release --test "$name" ;;
    esac
done
# The long simulations only compute, and the other two mostly wait.
in_background long nice -n 19 cargo test --release --test long
in_background allocations cargo test --release --test allocations
cargo test --release --test health_checks
wait_for allocations
wait_for long
heading "the network tests: real daemons in namespaces"
# keepalived before 2.4 has neither auth_hmac nor v3_checksum_as_v2, and takes over when a reload changes the advertised
# addresses. A second vrrpd can be the peer in those tests.
needs_current_peer=(hmac replayed_signed_adverts replays_are_known modes_go_together
    adverts_of_a_replacement_worker_are_accepted nodes_with_and_without_an_option a_storm_of_reloads)
# These compare with keepalived 2.4 itself.
needs_keepalived_2_4=(configurations_do_what_they_do keepalived_2_4::)
left_out=
tests/newest-etcd.sh > /dev/null || fail "cannot download the etcd of Debian unstable"
skip_2_4=() skip_current_peer=()
if "${KEEPALIVED:-keepalived}" -v 2>&1 | grep -E '^Keepalived v(1|2\.[0-3])\.' > /dev/null; then
    skip_2_4=("${needs_keepalived_2_4[@]/#/--skip=}") skip_current_peer=("${needs_current_peer[@]/#/--skip=}")
    left_out+="; $(count_tests "${needs_keepalived_2_4[@]}") left out because KEEPALIVED does not name keepalived 2.4"
fi
network_tests --skip conformance:: --skip released:: "${skip_current_peer[@]}" "${skip_2_4[@]}"
heading "an upgrade from the released version and a rollback, and features that this keepalived lacks"
if has_released_version; then
    SUBJECT=vrrpd in_background released cargo test --release --test netns -- --test-threads=3 released::
else
    left_out+="; $(count_tests released::) left out because this clone lacks the released commit"
fi
if [ ${#skip_current_peer[@]} -gt 0 ]; then
    SUBJECT=vrrpd PEER=vrrpd network_tests "${needs_current_peer[@]}" "${skip_2_4[@]}"
fi
[ -z "${background[released]:-}" ] || wait_for released
heading "the published list of 22 tests: vrrpd, and keepalived as a control"
for subject in vrrpd keepalived; do
    SUBJECT=$subject network_tests conformance::
done
heading "the same failovers between two vrrpd"
PEER=vrrpd network_tests failover:: preemption::
heading "random faults for 100 s; for the full ten minutes: cargo bench --bench chaos"
cargo bench --bench chaos -- 100
heading "features that the host kernel may lack, in a guest"
tests/guest/run.sh "${CARGO_TARGET_DIR:-target}/release/vrrpd"
# These run separately because the extra guests would disturb the timing of those above.
tests/guest/run.sh "${CARGO_TARGET_DIR:-target}/release/vrrpd" \
    table.sh connections.sh server_status.sh steered_servers.sh upgraded.sh lacking.sh reconcile.sh unproven.sh
tests/guest/run.sh --with snmpd=/usr/sbin/snmpd --with snmptrapd=/usr/sbin/snmptrapd \
    --with snmpbulkwalk=/usr/bin/snmpbulkwalk "${CARGO_TARGET_DIR:-target}/release/vrrpd" snmp.sh
heading "the tutorial, on two guests with systemd"
tests/guest/tutorial.py "${CARGO_TARGET_DIR:-target}/release/vrrpd"
heading "the strict systemd sandbox"
tests/guest/strict.py "${CARGO_TARGET_DIR:-target}/release/vrrpd"
heading "all tests passed$left_out"
