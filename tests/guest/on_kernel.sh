#!/bin/bash
# Runs a command under QEMU on the kernel of a Debian suite, which tests/setup/generic-kernel.sh has downloaded.
#
#   tests/guest/on_kernel.sh bullseye|bookworm COMMAND [ARGUMENT...]
#
# As with uml.sh, the guest mounts the host's root read-only, and /run, /var/tmp (its TMPDIR) and /dev/shm are empty and
# writable. The command starts in the current directory and does not inherit the environment. The exit status is the
# command's, or 2 if the guest crashed or did not finish within GUEST_LIMIT seconds (default 600). GUEST_DEVICES
# lists further PCI devices of QEMU, such as network adapters, which are not connected.
set -euo pipefail
here=$(dirname "$(readlink -f "$0")")
# shellcheck source=tests/setup/common.sh
. "$here/../setup/common.sh"

[ $# -gt 1 ] || fail "usage: tests/guest/on_kernel.sh bullseye|bookworm COMMAND [ARGUMENT...]"
kernel=$downloads/kernel-$1
shift
qemu=$(command -v qemu-system-x86_64 || echo "$downloads/qemu/root/qemu-system-x86_64")
[[ -x $qemu && -d $kernel ]] || fail "QEMU or $kernel is missing; run tests/setup/all.sh"
version=$(ls "$kernel/lib/modules")

# Not TMPDIR: the guest mounts over the other usual temporary directories.
work=$(mktemp -d -p /tmp)
trap 'rm -rf "$work"' EXIT
mkdir -p "$work"/initramfs/{bin,host} "$work/results"
cp "$(command -v busybox)" "$work/initramfs/bin/"
printf '#!/bin/sh\nexec /sbin/modprobe -d %q "$@"\n' "$kernel" > "$work/modprobe"

# The initramfs only loads the modules for 9p, and mounts the host's root.
{
    echo '#!/bin/busybox sh'
    modprobe -d "$kernel" -S "$version" --show-depends -a virtio_pci 9pnet_virtio 9p |
        awk '$1 == "insmod" && !seen[$2]++ { print $2 }' |
        while read -r module; do
            cp "$module" "$work/initramfs/"
            echo "busybox insmod /${module##*/}"
        done
    echo 'busybox mount -t 9p -o trans=virtio,ro,cache=loose,msize=512000 root /host'
    echo 'busybox mount -t devtmpfs dev /host/dev'
    echo "exec busybox switch_root /host $work/init"
} > "$work/initramfs/init"

cat > "$work/init" << INIT
#!/bin/bash
export PATH=/usr/sbin:/usr/bin:/sbin:/bin HOME=/ TMPDIR=/var/tmp
mount -t proc proc /proc
mount -t sysfs sys /sys
mkdir -p /dev/shm
ln -s /proc/self/fd /dev/fd
cd $(printf '%q' "$PWD")
for directory in /run /var/tmp /dev/shm; do mount -t tmpfs -o mode=755 tmpfs \$directory; done
busybox mount -t 9p -o trans=virtio results $work/results
echo $work/modprobe > /proc/sys/kernel/modprobe
$(printf '%q ' "$@") < /dev/null > $work/results/output 2>&1
echo \$? > $work/results/status
sync
busybox poweroff -f
INIT
chmod +x "$work/modprobe" "$work/init" "$work/initramfs/init"
(cd "$work/initramfs" && find . | busybox cpio -o -H newc 2> /dev/null > "$work/initrd")

devices=()
for device in ${GUEST_DEVICES:-}; do devices+=(-device "$device,romfile="); done

timeout --kill-after 5 "${GUEST_LIMIT:-600}" unshare -n "$qemu" -accel tcg -cpu qemu64 -smp 2 -m 1536 -display none \
    -monitor none -serial stdio -no-reboot -nic none "${devices[@]}" \
    -virtfs local,path=/,mount_tag=root,security_model=none,readonly=on,multidevs=remap \
    -virtfs "local,path=$work/results,mount_tag=results,security_model=none" \
    -kernel "$kernel/boot/vmlinuz-$version" -initrd "$work/initrd" \
    -append 'console=ttyS0 quiet panic=-1 no_timer_check mitigations=off tsc=reliable random.trust_cpu=on' \
    < /dev/null > "$work/console" 2>&1 || true

[ ! -e "$work/results/output" ] || cat "$work/results/output"
[ -s "$work/results/status" ] || fail "the guest did not finish: $(tail -n 20 "$work/console")"
exit "$(cat "$work/results/status")"
