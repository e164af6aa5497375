#!/bin/bash
# Downloads Debian packages of any architecture, with their dependencies, from this host's apt sources.
#
#   packaging/download-debs.sh ARCH DIRECTORY PACKAGE...
#
# It uses a private apt state, so it needs no root and leaves dpkg's architectures unchanged. DIRECTORY appears only when
# it is complete, and is reused if it exists; remove it to get newer packages.
set -euo pipefail
[ $# -ge 3 ] || { echo "usage: $0 ARCH DIRECTORY PACKAGE..." >&2; exit 2; }
arch=$1 directory=$2
shift 2
[ ! -d "$directory" ] || exit 0

state=$(mktemp -d)
trap 'rm -rf "$state"' EXIT
mkdir -p "$state"/{lists,cache/archives}/partial "$state/packages"
: > "$state/status"
apt=(apt-get -qq -o Dir::State="$state" -o Dir::State::status="$state/status" -o Dir::Cache="$state/cache"
    -o APT::Architecture="$arch" -o APT::Architectures="$arch" -o APT::Sandbox::User="$(id -un)"
    -o Acquire::Languages=none -o Acquire::Retries=3 -o Debug::NoLocking=true)
# A source that lacks this architecture fails the update, which matters only if it has one of the packages.
"${apt[@]}" update >&2 || true
"${apt[@]}" install --download-only --no-install-recommends "$@" >&2 ||
    { echo "$0: cannot download $* for $arch; check that this host's apt sources have that architecture" >&2; exit 1; }
mv "$state"/cache/archives/*.deb "$state/packages"
mkdir -p "$(dirname "$directory")"
rm -rf "$directory.new"
mv "$state/packages" "$directory.new"
mv "$directory.new" "$directory"
