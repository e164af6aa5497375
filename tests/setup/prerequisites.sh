# shellcheck shell=bash
# Checks what the failover demonstration and the tests need, before a build that takes minutes. Needs common.sh.

# Prints the command that runs this script as root with the caller's Rust installation.
# shellcheck disable=SC2016  # The user's shell expands the variables.
sudo_command() { echo 'sudo env "PATH=$PATH" "HOME=$HOME"' "$0" "$@"; }

require_rust() {
    local needed found
    needed=$(sed -n 's/^rust-version = "\(.*\)"/\1/p' Cargo.toml)
    if ! command -v cargo > /dev/null || ! read -r _ found _ < <(rustc --version 2> /dev/null); then
        [ -z "${SUDO_USER:-}" ] || fail "Rust is missing in sudo's environment; run: $(sudo_command "$@")"
        fail "Rust is missing; install rustup (https://rustup.rs), then run: rustup default stable"
    fi
    is_at_least "$needed" "$found" || fail "Rust $found is older than $needed; run: rustup update"
}

compiles_with() { printf '#include <%s>\n' "$1" | ${CC:-cc} "${@:2}" -fsyntax-only -x c - 2> /dev/null; }

# Checks the C toolchain, and sets `features` to the cargo options that select the OpenSSL.
# shellcheck disable=SC2034,SC2086  # The caller uses `features`, and each compiler flag is an argument.
require_c_toolchain() {
    local flags tool remedy="run as root: apt-get install build-essential"
    ${CC:-cc} --version > /dev/null 2>&1 || fail "the C compiler (${CC:-cc}) is missing; $remedy"
    compiles_with stdio.h || fail "the headers of the C library are missing; $remedy"
    features=()
    if flags=$(pkg-config --cflags openssl 2> /dev/null) && compiles_with openssl/ssl.h $flags; then return; fi
    for tool in make perl; do
        command -v $tool > /dev/null || fail "OpenSSL's headers are missing, and compiling OpenSSL needs $tool; $remedy"
    done
    echo "OpenSSL's headers or pkg-config are missing, so the build includes OpenSSL (--features vendored)."
    echo "For a faster build, run as root: apt-get install libssl-dev pkg-config"
    features=(--features vendored)
}

# CAP_NET_ADMIN is capability 12.
has_net_admin() { (("0x$(sed -n 's/^CapEff:\s*//p' /proc/self/status)" >> 12 & 1)); }

# require_namespaces LINK_TYPE...: checks that this user can create network namespaces with these types of interface.
require_namespaces() {
    local type unshare=(unshare --net --mount)
    if [ $EUID -ne 0 ]; then
        unshare+=(--map-root-user)
        "${unshare[@]}" true || fail "this user may not create user namespaces; run: $(sudo_command)"
    elif ! "${unshare[@]}" true || ! has_net_admin; then
        fail "network namespaces need CAP_SYS_ADMIN and CAP_NET_ADMIN; start a container with --privileged"
    fi
    for type; do
        has_link_type "$type" "${unshare[@]}" ||
            fail "the kernel cannot create a $type interface (CONFIG_${type^^}); run as root: modprobe $type"
    done
}

# has_link_type TYPE UNSHARE...: without iproute2, it fails only if the kernel's configuration shows that TYPE is
# missing.
has_link_type() {
    local PATH=$PATH:/usr/sbin:/sbin
    if ! command -v ip > /dev/null; then
        ! grep -qx "# CONFIG_${1^^} is not set" < <(zcat -f /proc/config.gz "/boot/config-$(uname -r)" 2> /dev/null)
    elif [ "$1" = macvlan ]; then
        "${@:2}" sh -c 'ip link add parent type veth && ip link add link parent type macvlan'
    else
        "${@:2}" ip link add type "$1"
    fi
}
