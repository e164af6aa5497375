# shellcheck shell=bash
# Functions and paths for the scripts that prepare and run the tests.

repository=$(realpath "$(dirname "${BASH_SOURCE[0]}")/../..")
target=$(cd "$repository" && realpath -m "${CARGO_TARGET_DIR:-target}")
# Root runs what is downloaded, so it is not kept in the temporary directory, where any user could place it.
downloads=$target/downloads

fail() { printf '%s: %s\n' "$0" "$*" >&2; exit 2; }

# provide NAME COMMAND...: runs COMMAND in an empty directory, which becomes $downloads/NAME if the command succeeds.
# Does nothing if that exists; remove it to get a newer version.
provide() {
    local directory=$downloads/$1
    [ ! -d "$directory" ] || return 0
    printf '== preparing %s\n' "$directory" >&2
    rm -rf "$directory.new"
    mkdir -p "$directory.new"
    (cd "$directory.new" || exit; "${@:2}") >&2
    mv "$directory.new" "$directory"
}

# Prints the URL of the Debian mirror that apt is configured with.
debian_mirror() {
    local mirror
    # shellcheck disable=SC2016  # apt expands the field name.
    mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' 2> /dev/null | sed -n 1p) || true
    [ -n "$mirror" ] || fail "apt has no package list from a Debian mirror; run: apt-get update"
    echo "$mirror"
}

# Extracts Debian packages into the current directory.
unpack() {
    local package get=(apt-get -qq -o APT::Sandbox::User="$(id -un)" -o Acquire::Retries=3 download "$@")
    # The package lists may be out of date.
    "${get[@]}" 2> /dev/null || { apt-get -qq update && "${get[@]}"; }
    for package in ./*.deb; do dpkg-deb --extract "$package" .; done
    rm ./*.deb
}

# from_suite SUITE COMMAND...: runs COMMAND with apt-get and apt-cache set up for another Debian suite on the configured
# mirror. apt has a private state meanwhile, so nothing changes on the host.
from_suite() (
    mirror=$(debian_mirror)
    apt=$(mktemp -d)
    trap 'rm -rf "$apt"' EXIT
    mkdir -p "$apt/lists/partial" "$apt/cache/archives/partial" "$apt/empty"
    : > "$apt/status"
    echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror $1 main" > "$apt/sources.list"
    # The host's hooks would update its own caches, such as that of AppStream.
    printf '#clear APT::Update::%s;\n' Pre-Invoke Post-Invoke Post-Invoke-Success > "$apt/apt.conf"
    options=(-c "$apt/apt.conf" -o Dir::State::Lists="$apt/lists" -o Dir::State::status="$apt/status"
        -o Dir::Cache="$apt/cache" -o Dir::Etc::SourceList="$apt/sources.list" -o Dir::Etc::SourceParts="$apt/empty"
        -o APT::Sandbox::User="$(id -un)" -o Acquire::Retries=3 -o Acquire::Languages=none
        -o Acquire::IndexTargets::deb::DEP-11::DefaultEnabled=false)
    apt-get() { command apt-get "${options[@]}" "$@"; }
    # shellcheck disable=SC2317 # The callers of this function use it.
    apt-cache() { command apt-cache "${options[@]}" "$@"; }
    apt-get -qq --error-on=any update
    "${@:2}"
)

# After a build under sudo, gives the files that root has created to the user.
return_build_files() {
    local directory
    # Files of root in these directories would break the user's next build. cargo-nextest always writes its reports to
    # the repository's target/.
    for directory in "$target" "$repository/target" "${CARGO_HOME:-$HOME/.cargo}"; do
        if [ "${SUDO_UID:-0}" != 0 ] && [ "$(stat -c %u "${directory%/*}")" = "$SUDO_UID" ] && [ -d "$directory" ]; then
            chown -R --from=0 "$SUDO_UID:$SUDO_GID" "$directory"
        fi
    done
}

# is_at_least MINIMUM VERSION
is_at_least() { printf '%s\n' "$1" "$2" | sort --check=quiet --version-sort; }
