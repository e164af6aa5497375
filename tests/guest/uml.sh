#!/bin/bash
# Runs a command under user-mode Linux (UML), whose kernel has IPVS, VRF, bonding and VLANs.
#
#   tests/guest/uml.sh COMMAND [ARGUMENT...]
#
# UML boots in about a second and needs no initramfs: the guest mounts the host's root read-only. It has one CPU and no
# network device. /run, /var/tmp (its TMPDIR) and /dev/shm are empty and writable. The command starts in the current
# directory and does not inherit the environment. Its output is printed when it has exited.
#
# Needs root and the packages user-mode-linux, kmod and busybox-static. The exit status is the command's, or 2 if the guest
# crashed or did not finish within GUEST_LIMIT seconds (default 600).
set -euo pipefail

fail() { printf 'tests/guest/uml.sh: %s\n' "$*" >&2; exit 2; }

[ $# -gt 0 ] || fail "usage: tests/guest/uml.sh COMMAND [ARGUMENT...]"
for tool in linux.uml modprobe busybox; do
    command -v "$tool" > /dev/null || fail "$tool is missing; install user-mode-linux, kmod and busybox-static"
done

# Not TMPDIR: the guest mounts over the other usual temporary directories.
work=$(mktemp -d -p /tmp)
trap 'rm -rf "$work"' EXIT
mkdir "$work/lib" "$work/results"
ln -s /usr/lib/uml/modules "$work/lib/modules"
printf '#!/bin/sh\nexec /sbin/modprobe -d %s "$@"\n' "$work" > "$work/modprobe"

# Results are written to files, because the console loses output when its buffer is full. hostfs confines the writable
# mount to that one directory.
cat > "$work/init" << INIT
#!/bin/bash
export PATH=/usr/sbin:/usr/bin:/sbin:/bin HOME=/ TMPDIR=/var/tmp
mount -t proc proc /proc
mount -t sysfs sys /sys
mkdir -p /dev/shm
cd $(printf '%q' "$PWD")
for directory in /run /var/tmp /dev/shm; do mount -t tmpfs -o mode=755 tmpfs \$directory; done
# The repository may be below one of those directories.
[ -d "\$PWD" ] || { mkdir -p "\$PWD" && mount --no-canonicalize --bind . "\$PWD"; }
busybox mount -t hostfs -o $work/results none $work/results
echo $work/modprobe > /proc/sys/kernel/modprobe
$work/modprobe -a ipv6 dummy veth ip_vs ip_vs_rr ip_vs_wrr ip_vs_wlc
ip link set lo up
# For tests/coverage.sh. A guest cannot share the host's counters.
${LLVM_PROFILE_FILE:+export LLVM_PROFILE_FILE=/dev/shm/${work##*/}-%m%c.profraw}
$(printf '%q ' "$@") > $work/results/output 2>&1
echo \$? > $work/results/status
${LLVM_PROFILE_FILE:+cp /dev/shm/*.profraw $work/results}
sync
busybox poweroff -f
INIT
chmod +x "$work/init" "$work/modprobe"

timeout --kill-after 5 "${GUEST_LIMIT:-600}" unshare -n "$(dirname "$0")/uml_kernel.sh" "$work" mem=1024M \
    rootfstype=hostfs rootflags=/ ro init="$work/init" con=null con0=null,fd:1 quiet \
    < /dev/null > "$work/console" 2>&1 || true

[ -z "${LLVM_PROFILE_FILE:-}" ] || mv "$work"/results/*.profraw "${LLVM_PROFILE_FILE%/*}" || true
[ ! -e "$work/results/output" ] || cat "$work/results/output"
if [ ! -s "$work/results/status" ]; then
    tail -n 30 "$work/console" >&2
    fail "the guest did not finish"
fi
exit "$(cat "$work/results/status")"
