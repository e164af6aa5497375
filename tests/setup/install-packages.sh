#!/bin/bash
# Installs those of the given Debian packages that are missing, without starting, stopping or restarting any service.
#
#   tests/setup/install-packages.sh PACKAGE...
#
# The host may run keepalived, etcd or PostgreSQL in production, and a newly installed daemon must not claim its addresses
# or ports. The tests start their own daemons in network namespaces.
set -euo pipefail

fail() { printf 'tests/setup/install-packages.sh: %s\n' "$*" >&2; exit 1; }

missing=()
for package; do
    dpkg-query -W -f '${Status}' "$package" 2> /dev/null | grep -q ' ok installed$' || missing+=("$package")
done
[ ${#missing[@]} -gt 0 ] || exit 0
command -v apt-get > /dev/null || fail "apt-get is missing; install the equivalents of: ${missing[*]}"
printf '== installing %s\n' "${missing[*]}"

# Maintainer scripts ask policy-rc.d before they act on a service; status 101 forbids the action. The forbidding policy is
# mounted in a private namespace, so that it never applies to other installations, even if this script is killed.
policy=/usr/sbin/policy-rc.d
forbid=$(mktemp -p /var/tmp)
temporary=("$forbid")
trap 'rm -f "${temporary[@]}"' EXIT
printf '#!/bin/sh\nexit 101\n' > "$forbid"
chmod 755 "$forbid"
if [ ! -e "$policy" ]; then
    # Only a mount point: a policy that is not executable is ignored.
    temporary+=("$policy")
    : > "$policy"
fi

# needrestart would restart the users of an upgraded library, and removing a conflicting package would stop its service.
export DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1
apt-get update -q
# A minimal root may lack mount(8), whose package has no service.
command -v mount > /dev/null || apt-get install -q -y --no-install-recommends --no-remove mount
# shellcheck disable=SC2016  # The inner shell expands its arguments.
unshare --mount bash -c 'mount --bind "$1" "$2" && mount -o remount,bind,exec "$2" && exec "${@:3}"' - "$forbid" "$policy" \
    apt-get install -q -y --no-install-recommends --no-remove "${missing[@]}"
