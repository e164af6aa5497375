#!/bin/bash
# Runs vrrpd's tests; see docs/dev/CONTRIBUTING.md. On Debian and its derivatives it first installs the missing packages.
# It never starts, stops or restarts a service of the host.
set -euo pipefail
cd "$(dirname "$0")/.."
. tests/setup/common.sh
. tests/setup/prerequisites.sh
. tests/setup/stages.sh

usage="usage, as root:
  tests/run.sh               the tests of cargo test, and real daemons in at least one scenario for each feature
  tests/run.sh ci            also most other system tests, and upgrades from the last release; .ci/run calls this
  tests/run.sh all           also older kernels, the vendored OpenSSL, long simulations and full matrices
  tests/run.sh release       also systemd, a database, hosts, packages, containers, SELinux and platforms
  tests/run.sh only NAME...  the system tests whose names contain NAME; also takes options of cargo nextest run
KEEPALIVED=PATH selects the keepalived to test against. release needs version 2.4.3, and SELINUX_POLICY.
VRRPD=PATH names a prebuilt binary for the suites that release adds."

case $* in
    '' | ci | all | release | 'only '?*) ;;
    -h | --help) echo "$usage" && exit ;;
    *) fail "$usage" ;;
esac
[ $EUID -eq 0 ] || fail "these tests need root, unlike \`cargo test\`; run: $(sudo_command "$@")"
# An ordinary user's PATH, which sudo passes on, lacks the directories of the peers.
export PATH=$PATH:/usr/local/sbin:/usr/sbin:/sbin
# Some tests run their scripts as other users.
umask 022
# proptest would otherwise choose a random seed.
export PROPTEST_RNG_SEED=${PROPTEST_RNG_SEED:-1}

# Keeps the history files of the daemons under test out of /var/lib/vrrpd.
STATE_DIRECTORY=$(mktemp -d)
export STATE_DIRECTORY
# Each line of this file is a heading of the summary, a tab, and a test. tests/system/harness/summary.rs adds lines too.
VRRPD_TEST_NOTES=$(mktemp)
export VRRPD_TEST_NOTES
clean_up() {
    rm -rf "$STATE_DIRECTORY" "$VRRPD_TEST_NOTES"
    return_build_files
}
trap clean_up EXIT

require_rust "$@"
require_namespaces
save_summary_in "$target/tests-summary.txt"
stage "install packages" tests/setup/default.sh
require_namespaces veth bridge macvlan
unshare --net nft add table ip test || fail "nftables does not work; run: apt-get install nftables && modprobe nf_tables"
require_c_toolchain
read -r _ peer_version _ < <("${KEEPALIVED:-keepalived}" -v 2>&1) || true
if [[ $peer_version != v[0-9]* ]] || ! is_at_least v2.2 "$peer_version"; then
    fail "${KEEPALIVED:-keepalived} is not keepalived 2.2 or later; set KEEPALIVED, or run: apt-get install keepalived"
fi
if [ "${1:-}" = release ]; then
    [ "$peer_version" = v2.4.3 ] || fail "a release is tested against keepalived 2.4.3, not $peer_version; set KEEPALIVED"
    tests/setup/released.sh --available || fail "this clone lacks the last release; run: git fetch --unshallow"
fi
nextest=$(tests/setup/nextest.sh)
notes=("The peer was keepalived $peer_version.")
[ -z "${SEED:-}" ] || notes+=("SEED is set, so the simulations ran only seed $SEED.")
options=(--locked "${features[@]}")
# The system tests that can run with this keepalived and this clone, as a filterset of cargo-nextest.
runnable='all()'

# system_tests PROFILE ARGUMENT...: runs a profile of .config/nextest.toml.
system_tests() { "$nextest" nextest run "${options[@]}" --test system --profile "$@"; }

# list_tests PROFILE FILTERSET: prints the names of system tests. In FILTERSET, `default()` is the profile's selection.
list_tests() {
    "$nextest" nextest list "${options[@]}" --cargo-quiet --color never --test system --ignore-default-filter \
        --profile "$1" -E "$2" | awk '!/:$/ { print $NF }' | sort
}

# list_under HEADING: adds the names on standard input to the summary.
list_under() { awk -v heading="$1" '{ print heading "\t" $0 }' >> "$VRRPD_TEST_NOTES"; }

# leave_out PROFILE FILTERSET REASON: removes tests from $runnable, and names those of PROFILE in the summary.
leave_out() {
    list_tests "$1" "default() & ($runnable) & $2" | list_under "Left out, because $3"
    runnable+=" - $2"
}

# leave_out_impossible PROFILE
leave_out_impossible() {
    [ "$peer_version" = v2.4.3 ] ||
        leave_out "$1" 'test(/::keepalived_2_4::|^compat::beside_keepalived::/)' "KEEPALIVED is not version 2.4.3"
    [[ $peer_version = v2.4.3 || $peer_version = v2.2.7 ]] ||
        leave_out "$1" 'test(/^compat::(parity|differential)::/)' "KEEPALIVED is neither version 2.2.7 nor 2.4.3"
    is_at_least v2.4 "$peer_version" ||
        leave_out "$1" 'test(/^daemon::vrrp::failover::.*hmac.*::subject_is_master::/)' \
            "KEEPALIVED is older than 2.4, so vrrpd has both roles and subject_is_backup is the same test"
    tests/setup/released.sh --available ||
        leave_out "$1" 'test(::last_release::)' "this clone lacks the last release"
}

# Adds each heading with its tests to the summary.
note_listed_tests() {
    local heading tests
    while read -r heading; do
        mapfile -t tests < <(awk -F '\t' -v heading="$heading" '$1 == heading { print "  " $2 }' "$VRRPD_TEST_NOTES" | sort -u)
        details+=("$heading (${#tests[@]}):" "${tests[@]}" "")
        notes+=("$heading: ${#tests[@]}, named above.")
    done < <(cut -f 1 "$VRRPD_TEST_NOTES" | sort -u)
}

# build TARGET...: builds the tests of the default tier and these.
build() {
    cargo test "${options[@]}" --no-run --lib --test offline --test fuzz --test simulation --test system \
        --example random-differential "$@"
}

# The same tests as `cargo test`, which does not record their times and runs one program at a time.
unprivileged_tests() {
    stage "tests without root" "$nextest" nextest run "${options[@]}" --profile unprivileged
    stage "documentation tests" cargo test "${options[@]}" --doc --quiet
}

# sample PROFILE FILTERSET: runs a part of a profile, and names the rest in the summary.
sample() {
    list_tests "$1" "default() - $2" | list_under "Left out of the profile $1, which only \`tests/run.sh all\` runs in full"
    system_tests "$1" -E "$2"
}

ci_includes_default_tier() {
    local default ci
    default=$(list_tests features 'default()') && ci=$(list_tests ci 'default()') &&
        ! comm -23 <(echo "$default") <(echo "$ci") | grep .
}

demonstration() { cargo run "${options[@]}" --profile test --example failover; }

# Seed 12 has a virtual server with NAT, 9 has unicast and a partition, and 134 has slow notify scripts.
# Event 8 of seed 12 recreates an interface, where keepalived 2.2.7 differs from 2.4.3 and vrrpd.
random_differential() {
    cargo run "${options[@]}" --profile test --example random-differential -- \
        --vrrpd "$target/debug/vrrpd" --seeds 12,134,9 --events 1-7 --jobs 2 --keep "$target/random-differential"
}

# packaging/install-tools.sh is left to the user, because its upgrades may restart services of the host.
has_cross_tools() {
    local platform
    for platform in aarch64-unknown-linux-gnu {x86_64,aarch64}-unknown-linux-musl armv7-unknown-linux-musleabihf; do
        CHECK_TOOLS=1 packaging/binary.sh "$platform" || return
    done
}

default_tier() {
    local left_out=$target/tests-left-out.txt
    required_stage "build" build
    list_tests features 'not default()' > "$left_out"
    notes+=("This tier leaves out the $(wc -l < "$left_out") system tests that $left_out names.")

    unprivileged_tests
    stage "a scenario for each feature" system_tests features
}

ci_tier() {
    in_background tests/setup/ci.sh
    required_stage "build" build --test allocations
    stage "install, download and build the other peers" wait_for_background
    stage "this tier includes the default one" ci_includes_default_tier
    leave_out_impossible ci
    list_tests ci 'not default()' | list_under "Left out, because only \`tests/run.sh all\` runs them"
    printf '%s\n' "conformance of keepalived, as a control" "random faults" "long simulations" \
        "random events, compared with keepalived" "TLS with the vendored OpenSSL" |
        list_under "Stages that only \`tests/run.sh all\` has"

    unprivileged_tests
    stage "system tests" system_tests ci --test allocations -E "$runnable"
    PEER=vrrpd stage "failovers between two vrrpd" sample two-vrrpd 'test(/::v3_(ipv6::|unicast::|subject)/)'
    IN_CONTAINER=1 stage "failovers and VMACs with a container's restrictions" \
        sample container 'test(/::v3_ipv6::subject_is_backup::|::network::/)'
    stage "failover demonstration" demonstration
}

all_tier() {
    in_background tests/setup/all.sh
    required_stage "build" build --test '*' --bench chaos
    stage "install, download and build the other peers" wait_for_background
    leave_out_impossible default

    unprivileged_tests
    stage "system tests" system_tests default --test allocations -E "$runnable"
    PEER=vrrpd stage "failovers between two vrrpd" system_tests two-vrrpd
    IN_CONTAINER=1 stage "failovers and VMACs with a container's restrictions" system_tests container
    SUBJECT=keepalived stage "conformance of keepalived, as a control" system_tests conformance
    stage "failover demonstration" demonstration
    stage "random faults for 100 s" cargo test "${options[@]}" --bench chaos -- --bench 100 "${SEED:-1}"
    stage "random events, compared with keepalived" random_differential
    stage "long simulations" "$nextest" nextest run "${options[@]}" --test soak --profile soak
    # OpenSSL ignores the optimization level of the profile.
    CFLAGS=-O0 stage "TLS with the vendored OpenSSL" system_tests tls --features vendored --lib
}

release_tier() {
    local platform=$HOSTTYPE-unknown-linux-gnu
    local vrrpd=${VRRPD:-$target/$platform/dist/vrrpd}
    stage "tools for the other platforms" has_cross_tools
    CHECK_TOOLS=1 stage "tools for containers" tests/packages/containers/run.sh
    CHECK_TOOLS=1 stage "policy for SELinux" tests/packages/selinux.sh "$vrrpd"
    all_tier

    if [ -z "${VRRPD:-}" ]; then
        # If the build fails, the suites must not test an earlier binary.
        rm -f "$vrrpd"
        PROFILE=dist stage "build the binary of the packages" packaging/binary.sh "$platform"
    fi
    stage "systemd" tests/guest/systemd.py "$vrrpd"
    stage "database" tests/database/run.sh "$vrrpd"
    stage "hosts" tests/hosts/run.sh "$vrrpd"
    stage "packages" tests/packages/run.sh
    stage "containers" tests/packages/containers/run.sh "$vrrpd"
    stage "SELinux" tests/packages/selinux.sh "$vrrpd"
    stage "platforms" tests/packages/platforms.sh
}

case ${1:-} in
    '') default_tier ;;
    ci) ci_tier ;;
    all) all_tier ;;
    release) release_tier ;;
    only) stage "${*:2}" system_tests default "${@:2}" ;;
esac
note_listed_tests
summarize
