#!/bin/bash
# Boots a guest whose kernel has what the host's may lack (ipvlan, VRF, VLAN, IPVS) and runs scenarios in it.
#
#   tests/guest/run.sh [--qemu] [--with NAME=PROGRAM]... PROGRAM SCENARIO...
#
# PROGRAM is the program under test, installed as `daemon`: vrrpd, keepalived as a control, or a test program. SCENARIO is
# a file in scenarios/. Scenarios run concurrently, since they mostly wait,
# each in its own network and mount namespaces. Their functions are in steps.sh and real_servers.sh.
#
# The guest is user-mode Linux. --qemu emulates two CPUs instead, which takes about twice the CPU time, but has
# nftables for IPv4 and IPv6, network devices and a clock that can be stopped.
#
# --with installs another program under the given name. GUEST_WORDS is written to /words, and GUEST_OPTIONS is passed to
# QEMU. The exit status is 0 if every check passed; otherwise the console is printed.
#
# Needs the packages and downloads of `tests/setup/ci.sh`, and for --qemu those of `tests/setup/all.sh`.
set -euo pipefail

here=$(dirname "$(readlink -f "$0")")
. "$here/../setup/common.sh"
machine=uml
if [ "${1:-}" = --qemu ]; then
    machine=qemu
    shift
fi
others=()
while [ "${1:-}" = --with ]; do
    others+=("$2")
    shift 2
done
[ $# -gt 1 ] || fail "usage: tests/guest/run.sh [--qemu] [--with NAME=PROGRAM]... PROGRAM SCENARIO..."
program=$(readlink -f "$1")
shift
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

for tool in busybox ip tcpdump nft ipvsadm; do
    command -v "$tool" > /dev/null || fail "$tool is needed"
done
if [ $machine = qemu ]; then
    qemu=$(command -v qemu-system-x86_64 || echo "$downloads/qemu/root/qemu-system-x86_64")
    [[ -x $qemu && -d $downloads/kernel ]] || fail "QEMU or the guest's kernel is missing; run tests/setup/all.sh"
    module_trees=("$downloads"/kernel/lib/modules/*)
else
    command -v linux.uml > /dev/null || fail "user-mode Linux is missing; run tests/setup/ci.sh"
    module_trees=("/usr/lib/uml/modules/$(linux.uml --version)")
fi
module_tree=${module_trees[0]}
version=${module_tree##*/}

root=$work/root
mkdir -p "$root"/{bin,dev,proc,sys,run,tmp,etc,var/log,var/run,usr/bin,work,scenarios}
cp "$(command -v busybox)" "$root/bin/busybox"

# Copies a program with its libraries.
add() {
    local path
    path=$(readlink -f "$1")
    cp "$path" "$root/usr/bin/$2"
    ldd "$path" 2> /dev/null | grep -o '/[^ ]*' | while read -r library; do
        mkdir -p "$root$(dirname "$library")"
        cp -L "$library" "$root$library"
    done
}
add "$(command -v ip)" ip
add "$(command -v tcpdump)" tcpdump
add "$(command -v nft)" nft
add "$(command -v ipvsadm)" ipvsadm
add "$program" daemon
for other in "${others[@]}"; do add "${other#*=}" "${other%%=*}"; done
strip "$root"/usr/bin/* 2> /dev/null || true
cp /etc/passwd /etc/group "$root/etc/"
# keepalived uses libmagic to identify scripts.
if [ -e "$root"/usr/lib/x86_64-linux-gnu/libmagic.so.1 ] || [ -e "$root"/lib/x86_64-linux-gnu/libmagic.so.1 ]; then
    mkdir -p "$root/usr/share/misc"
    cp -L /usr/share/misc/magic.mgc "$root/usr/share/misc/"
fi
printf '%s\n' "${GUEST_WORDS:-}" > "$root/words"

modules=lib/modules/$version
mkdir -p "$root/$modules"
cp "$module_tree"/modules.{builtin,order}* "$root/$modules/"
for part in net/packet net/netfilter net/ipv4 net/ipv6 net/llc net/802 net/8021q net/bridge lib crypto \
    drivers/net/ipvlan drivers/net/vrf.ko drivers/net/macvlan.ko drivers/net/veth.ko drivers/net/dummy.ko \
    drivers/virtio drivers/net/virtio_net.ko drivers/net/net_failover.ko net/core/failover.ko; do
    [ -e "$module_tree/kernel/$part" ] || continue
    mkdir -p "$root/$modules/kernel/$(dirname "$part")"
    cp -r "$module_tree/kernel/$part" "$root/$modules/kernel/$(dirname "$part")/"
done
busybox depmod -b "$root" "$version"

cp "$here/steps.sh" "$here/real_servers.sh" "$root/"
for scenario; do cp "$here/scenarios/$scenario" "$root/scenarios/"; done
cp -r "$here/../../examples" "$root/"
cat > "$root/init" << 'INIT'
#!/bin/busybox sh
/bin/busybox --install -s /bin
# The kernel and the daemons expect modprobe in /sbin.
mkdir -p /sbin
ln -s /bin/busybox /sbin/modprobe
export PATH=/usr/bin:/bin:/sbin
mount -t proc proc /proc
mount -t sysfs sys /sys
mount -t devtmpfs dev /dev
mount -t tmpfs run /run
mkdir -p /run/netns
# The console of user-mode Linux loses output when its buffer is full, so that guest writes to a file of the host.
if [ -n "$HOST_DIRECTORY" ]; then
    mkdir /host
    mount -t hostfs -o "$HOST_DIRECTORY" none /host
    exec >> /host/output 2>&1
fi
# Load these first: concurrent scenarios would request the same module, and a half-loaded one counts as unknown.
for module in ipv6 veth dummy macvlan ipvlan vrf 8021q bridge af_packet nf_tables; do modprobe $module; done
# A scenario that runs alone tests that the daemon loads the IPVS modules itself.
[ $(ls /scenarios | wc -l) = 1 ] || for module in ip_vs ip_vs_rr ip_vs_wrr ip_vs_wlc; do modprobe $module; done
for scenario in /scenarios/*; do
    unshare -m -n sh /scenario $scenario &
    running="$running $!"
done
wait $running
for scenario in /scenarios/*; do
    name=$(basename $scenario .sh)
    [ -e /tmp/$name.ended ] || echo $name >> /failed
done
if [ -e /failed ]; then
    # Print the logs of failed scenarios last, because some CI logs keep only the end.
    tail -n 40 /tmp/*.seen /tmp/*.log
    dmesg | tail -n 20
    for name in $(sort -u /failed); do tail -n 50 /tmp/$name[-.]*log; done
    echo "RC=1"
else
    echo "RC=0"
fi
sync
poweroff -f
INIT
cat > "$root/scenario" << 'SCENARIO'
# Without this function, busybox's shell would use its built-in ip.
ip() { /usr/bin/ip "$@"; }
mount -t sysfs sys /sys
mount -t tmpfs netns /run/netns
name=$(basename $1 .sh)
. /steps.sh
. $1
touch /tmp/$name.ended
SCENARIO
chmod +x "$root/init"
(cd "$root" && find . | busybox cpio -o -H newc 2> /dev/null > "$work/initrd")

boot_qemu() {
    timeout "${GUEST_LIMIT:-600}" "$qemu" -accel tcg -cpu max -smp 2 -m 1024 -display none \
        -monitor none -serial stdio -no-reboot -nic none -kernel "$downloads/kernel/boot/vmlinuz-$version" \
        ${GUEST_OPTIONS:-} -initrd "$work/initrd" -append "console=ttyS0 quiet panic=-1 no_timer_check"
}

boot_uml() {
    timeout --kill-after 5 "${GUEST_LIMIT:-600}" unshare -n "$here/uml_kernel.sh" "$work" mem=1024M \
        initrd="$work/initrd" con=null con0=null,fd:1 quiet HOST_DIRECTORY="$work" || true
    cat "$work/output"
}

"boot_$machine" < /dev/null > "$work/console" 2>&1 || true
verdicts() { grep -aE "^([a-z_]+: ($1)|test result: |RC=)" "$work/console" || true; }
if grep -aq '^RC=0' "$work/console"; then
    verdicts 'ok|node'
    exit 0
fi
# Repeat the failures at the end, where they are easy to find.
cat "$work/console"
verdicts FAILED
exit 1
