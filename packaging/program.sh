# The part that all packages share. Each build.sh sources this file from the root of the repository.
#
# Input: the array `needs`, with each required command and its Debian package. Output: `program`, the daemon with its
# debug symbols (VRRPD names a prebuilt one); `version`; `out`, the output directory; and `work`, a temporary directory.

# Report missing tools before the build, which takes minutes.
missing=0
for need in "cargo (https://rustup.rs)" "${needs[@]}"; do
    command -v "${need%% *}" > /dev/null || { echo "$0: missing: $need" >&2; missing=1; }
done
[ "$missing" = 0 ] || exit 1

version=$(sed -n 's/^version = "\(.*\)"/\1/p' Cargo.toml | head -1)
out=$(realpath -m "${OUT:-target/packages}")
mkdir -p "$out"
if [ -z "${VRRPD:-}" ]; then
    cargo build --profile dist --locked
    VRRPD=target/dist/vrrpd
fi
program=$(realpath "$VRRPD")
# Make the packages reproducible.
SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git log -1 --format=%ct 2> /dev/null || echo 0)}
export SOURCE_DATE_EPOCH
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# Writes the documentation, as Markdown and HTML, and the examples into the new directory $1.
write_manual() {
    cargo run --quiet --locked -p vrrpd-manual --example html "$1"
}

# Prints keepalived.service: the same service under that name, for `systemctl ... keepalived`. Like Debian's unit, it is
# skipped on a node without a configuration, because it is enabled by default.
unit_for_keepalived() {
    sed -e 's|^Conflicts=keepalived\.service|Conflicts=vrrpd.service|' -e '/^After=keepalived\.service$/d' \
        -e 's|^ExecStart=/usr/sbin/vrrpd |ExecStart=/usr/sbin/keepalived |' \
        -e 's|^\[Service\]|ConditionFileNotEmpty=/etc/keepalived/keepalived.conf\n\n&|' packaging/systemd/vrrpd.service
}
