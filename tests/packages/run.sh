#!/bin/bash
# Builds every package and tries it: installed, run under both names, removed, and what is left then.
#
#   tests/packages/run.sh                            # everything, with the program that packages ship: minutes
#   VRRPD=target/release/vrrpd tests/packages/run.sh # with one that is built already
#   VRRPD=... tests/packages/run.sh unit container   # only these; there are deb, takeover, rpm, unit, container, guest,
#                                                    # last_resort
#
# Root only; no part of tests/run.sh. A Debian for the trials is made once and kept in PACKAGES_CACHE; its packages come
# from where apt of this machine gets its own.
set -euo pipefail
cd "$(dirname "$0")/../.."

cache=${PACKAGES_CACHE:-${TMPDIR:-/tmp}/vrrpd-packages}
suite=bookworm
tests/install-packages.sh debhelper mmdebstrap rpm umoci jq libcap2-bin lintian qemu-system-x86 cpio

work=$(mktemp -d)
failed=0
trap 'rm -rf "$work"' EXIT
export OUT=$work/packages

# check WHAT COMMAND...: it must succeed; what it says is shown only if it does not.
check() {
    local what=$1 said
    shift
    if said=$("$@" 2>&1); then
        echo "ok: $what"
    else
        printf 'FAILED: %s\n%s\n' "$what" "$said"
        failed=1
    fi
}
is() { [ "$1" = "$2" ] || { printf 'got  %s\nwant %s\n' "$1" "$2"; return 1; }; }
has() { grep -qE -e "$2" <<< "$1" || { printf 'no /%s/ in: %s\n' "$2" "$1"; return 1; }; }

# Each crate that asks for its notice in copies, MIT alone, is named.
notices() {
    local name missing=0
    while read -r name; do
        zgrep -q "^$name " "$1" || { echo "no $name"; missing=1; }
    done < <(cargo tree --locked --prefix none --edges normal,no-proc-macro --format '{p}|{l}' | sed -n 's/ .*|MIT$//p')
    [ "$missing" = 0 ] && zgrep -q '^Copyright (c) Tokio Contributors' "$1"
}

# A Debian with what keepalived needs, and keepalived's own package beside it.
debian() {
    if [ ! -e "$cache/debian.tar" ]; then
        mkdir -p "$cache"
        (cd "$cache" && apt-get download -q keepalived && mv keepalived_*.deb keepalived.deb)
        local libraries
        libraries=$(dpkg-deb -f "$cache/keepalived.deb" Depends | tr ',' '\n' | awk '{ print $1 }' | paste -sd,)
        mmdebstrap --quiet --variant=minbase \
            --include="systemd,systemd-sysv,dbus,kmod,procps,init-system-helpers,$libraries" \
            "$suite" "$cache/part.tar" /etc/apt/sources.list.d/debian.sources
        mv "$cache/part.tar" "$cache/debian.tar"
    fi
    rm -rf "$work/root"
    mkdir "$work/root"
    tar -C "$work/root" -xf "$cache/debian.tar"
}
inside() { chroot "$work/root" /usr/bin/env DEBIAN_FRONTEND=noninteractive LC_ALL=C PATH=/usr/sbin:/usr/bin:/sbin:/bin "$@"; }
# Everything but the books of the package managers.
files() {
    (cd "$work/root" && find . \( -path ./var/lib/dpkg -o -path ./var/lib/rpm -o -path ./var/log -o -path ./var/cache \
        -o -path ./proc -o -path ./dev \) -prune -o -printf '%p %y %m %l\n' | sort)
}

test_deb() {
    debian
    cp "$OUT"/*.deb "$work/root/tmp/"
    files > "$work/before"
    check "the .deb can be installed" inside dpkg -i "${debs[0]}"
    check "it runs" has "$(inside vrrpd -v 2>&1)" "^vrrpd v$version"
    check "its manual is there" has "$(ls "$work/root/usr/share/doc/vrrpd")" '^README'
    check "so are the notices of what it holds" notices "$work/root/usr/share/doc/vrrpd/notices.txt.gz"
    check "it does not start by itself" is "$(inside systemctl is-enabled vrrpd 2>&1)" disabled
    # What a daemon leaves on purpose.
    mkdir "$work/root/var/lib/vrrpd"
    touch "$work/root/var/lib/vrrpd/maintenance"
    check "the .deb can be removed" inside dpkg -P vrrpd
    files > "$work/after"
    check "nothing of it is left" diff "$work/before" "$work/after"
    # Who publishes packages puts an address of their own there.
    check "lintian has no error" lintian --allow-root --fail-on error \
        --suppress-tags bogus-mail-host,bogus-mail-host-in-debian-changelog "$OUT"/*.deb
}

# restarts NAME COMMAND...: how often the packages that COMMAND changes ask systemd to start a service again. A chroot has
# no systemd, so what they ask goes into a list.
restarts() {
    local systemctl=$work/root/usr/bin/systemctl name=$1
    shift
    mkdir -p "$work/root/run/systemd/system"
    mv "$systemctl" "$work/systemctl"
    # Something runs, and cannot be asked to upgrade itself: there is no /proc.
    printf '#!/bin/sh\necho "$@" >> /asked\n[ "$1" != show ] || echo 1\n' > "$systemctl"
    chmod 755 "$systemctl"
    "$@" > "$work/said" 2>&1 || cat "$work/said"
    grep -c "restart.* $name\.service" "$work/root/asked" || true
    mv "$work/systemctl" "$systemctl"
    (cd "$work/root" && rm -f asked && rmdir -p --ignore-fail-on-non-empty run/systemd/system)
}

# From keepalived to vrrpd under its name, and back.
test_takeover() {
    debian
    cp "$OUT"/*.deb "$cache/keepalived.deb" "$work/root/tmp/"
    check "keepalived is there" inside dpkg -i /tmp/keepalived.deb
    echo 'DAEMON_ARGS="-D"' > "$work/root/etc/default/keepalived"
    cp keepalived.conf.example "$work/root/etc/keepalived/keepalived.conf"
    check "vrrpd-keepalived takes its place" \
        inside apt-get install -q -y "${debs[@]}"
    check "who asks for keepalived finds vrrpd" has "$(inside keepalived -v 2>&1)" "^Keepalived v2\.4\.3 \(vrrpd v$version\)"
    check "its options are kept" is "$(cat "$work/root/etc/default/keepalived")" 'DAEMON_ARGS="-D"'
    check "its configuration is kept" cmp keepalived.conf.example "$work/root/etc/keepalived/keepalived.conf"
    check "the service stays enabled" is "$(inside systemctl is-enabled keepalived 2> /dev/null)" enabled
    check "an upgrade of vrrpd alone starts it again" is "$(restarts keepalived inside dpkg -i "${debs[0]}")" 1
    check "an upgrade of both does so once" is "$(restarts keepalived inside dpkg -i "${debs[@]}")" 1
    check "the way back" inside apt-get install -q -y --allow-downgrades /tmp/keepalived.deb
    check "keepalived is keepalived again" has "$(inside keepalived -v 2>&1)" "^Keepalived v2\.2\.7 "
    check "with its options" is "$(cat "$work/root/etc/default/keepalived")" 'DAEMON_ARGS="-D"'
    check "and its configuration" cmp keepalived.conf.example "$work/root/etc/keepalived/keepalived.conf"
}

packaged() { rpm --root "$work/root" --dbpath /var/lib/rpm --nodeps "$@"; }
test_rpm() {
    debian
    # Their own distributions have these.
    mkdir -p "$work"/root/{etc/sysconfig,usr/share/fish/vendor_completions.d,usr/share/zsh/site-functions}
    files > "$work/before"
    # The libraries come from Debian, so rpm cannot know of them.
    check "the .rpms can be installed" packaged -i "$OUT"/*.rpm
    check "they hold what they should" packaged -V vrrpd vrrpd-keepalived
    check "an upgrade of vrrpd alone starts keepalived.service again" \
        is "$(restarts keepalived packaged -U --replacepkgs "$OUT"/vrrpd-"$version"-*.rpm)" 1
    check "an upgrade of both does so once" is "$(restarts keepalived packaged -U --replacepkgs "$OUT"/*.rpm)" 1
    check "the .rpms can be made again" env OUT="$work/again" packaging/rpm/build.sh
    check "and are the same" diff <(cd "$OUT" && sha256sum ./*.rpm) <(cd "$work/again" && sha256sum ./*.rpm)
    check "vrrpd runs under both names" \
        has "$(inside vrrpd -v 2>&1; inside keepalived -v 2>&1)" "^Keepalived v2\.4\.3 \(vrrpd v$version\)"
    check "the .rpms can be removed" packaged -e vrrpd vrrpd-keepalived
    files > "$work/after"
    check "nothing of them is left" diff "$work/before" "$work/after"
}

test_unit() {
    debian
    cp "$OUT"/*.deb "$work/root/tmp/"
    inside dpkg -i "${debs[@]}" > /dev/null 2>&1
    local name
    for name in vrrpd keepalived; do
        check "systemd has no complaint about $name.service" \
            is "$(inside systemd-analyze verify --man=no /lib/systemd/system/$name.service 2>&1)" ""
    done
}

# What an engine would do: the files of the image as root, a network, /proc, /run, /dev/null and a configuration from
# outside, the daemon as process 1 with the two capabilities that it needs.
test_container() {
    mkdir -p "$work/image" "$work/etc"
    tar -C "$work/image" -xf "$OUT/vrrpd-$version.oci.tar"
    check "the image is one" umoci unpack --image "$work/image:vrrpd:$version" "$work/bundle"
    printf 'vrrp_instance web {\ninterface lan0\nvirtual_router_id 51\npriority 255\nvirtual_ipaddress {\n%s\n}\n}\n' \
        10.0.0.100/24 > "$work/etc/keepalived.conf"
    check "it holds the notices of what it is made of" notices "$work/bundle/rootfs/usr/share/doc/vrrpd/notices.txt.gz"
    check "glibc's too" zgrep -q '/libc\.so\.6 of libc6 ' "$work/bundle/rootfs/usr/share/doc/vrrpd/notices.txt.gz"
    local root=$work/bundle/rootfs lan=vrrpd-packages-$$ entry drop shell
    entry=$(jq -r '.process.args | @sh' "$work/bundle/config.json")
    drop=$(capsh --print | sed -n 's/^Bounding set =//p' | tr , '\n' | grep -vE '^cap_net_(admin|raw)$' | paste -sd,)
    ip netns add "$lan"
    ip -n "$lan" link add lan0 type veth peer name lan1
    ip -n "$lan" link set lan0 up
    ip -n "$lan" link set lan1 up
    ip -n "$lan" address add 10.0.0.1/24 dev lan0
    shell="mount -t proc proc $root/proc; mount -t tmpfs tmpfs $root/run; mount --bind $work/etc $root/etc/keepalived
        touch $root/dev/null; mount --bind /dev/null $root/dev/null
        set -- $entry; program=\$1; shift
        exec capsh --chroot=$root --drop=$drop --shell=\$program -- \"\$@\""
    ip netns exec "$lan" unshare --mount --pid --fork --kill-child sh -c "$shell" > "$work/container.log" 2>&1 &
    local engine=$! first
    check "it serves its address" wait_for "$lan" "10\.0\.0\.100/24"
    # One that has ended says why.
    first=$(pgrep -P "$engine") || { cat "$work/container.log"; ip netns del "$lan"; return; }
    check "with two capabilities" is "$(sed -n 's/^CapEff:\t*//p' "/proc/$first/status")" 0000000000003000
    check "its health probe says so" nsenter -t "$first" --mount --pid --net --root /usr/sbin/vrrpd --alive
    kill -TERM "$first"
    local status=0
    wait "$engine" || status=$?
    check "it stops in order" is "$status" 0
    check "and takes its address along" \
        is "$(ip -n "$lan" -o address show dev lan0 | grep -c '10\.0\.0\.100' || true)" 0
    ip netns del "$lan"
    [ "$failed" = 0 ] || cat "$work/container.log"
}
wait_for() {
    local end=$((SECONDS + 20))
    until ip -n "$1" -o address show dev lan0 | grep -q "$2"; do
        [ "$SECONDS" -lt "$end" ] || return 1
        sleep 0.2
    done
}

# A machine of its own, whose process 1 is systemd, with the package; kernel and cache are those of tests/guest.
machine() {
    debian
    cp "$OUT"/*.deb "$work/root/tmp/"
    inside dpkg -i "${debs[@]}" > /dev/null 2>&1
    rm -rf "$work"/root/{tmp,var/cache,usr/share/{doc,man,locale}}/*
    kernel=${GUEST_CACHE:-${TMPDIR:-/tmp}/vrrpd-guest}
    local image module
    if ! ls "$kernel"/boot/vmlinuz-* > /dev/null 2>&1; then
        mkdir -p "$kernel"
        image=$(apt-cache depends linux-image-cloud-amd64 | awk '/Depends:/ { print $2; exit }')
        (cd "$kernel" && apt-get download "$image" > /dev/null 2>&1 && dpkg -x linux-image-*.deb .)
    fi
    release=$(basename "$(ls "$kernel"/boot/vmlinuz-* | head -1)" | sed 's/^vmlinuz-//')
    mkdir -p "$work/root/lib/modules/$release/kernel"
    cp "$kernel/lib/modules/$release"/modules.{builtin,order}* "$work/root/lib/modules/$release/"
    for module in net/veth watchdog/softdog watchdog/watchdog; do
        install -D -m 644 -t "$work/root/lib/modules/$release/kernel/$(dirname $module)" \
            "$kernel/lib/modules/$release/kernel/drivers/$module.ko"
    done
    inside depmod "$release"
    install -m 755 tests/packages/service.sh tests/packages/last_resort.sh "$work/root/"
    printf '[Unit]\nAfter=multi-user.target\n[Service]\nEnvironment=TRIAL=/service.sh\nExecStart=/bin/sh -c "exec $TRIAL"\n' \
        > "$work/root/etc/systemd/system/trial.service"
    # Its login would take the console away from the trial.
    inside systemctl mask serial-getty@ttyS0.service > /dev/null 2>&1
    ln -sf /lib/systemd/systemd "$work/root/init"
    mkdir -p "$work/root/etc/systemd/system/multi-user.target.wants"
    ln -sf ../trial.service "$work/root/etc/systemd/system/multi-user.target.wants/"
}

# boots COMMAND: the machine runs it and ends, by itself or not; what it says stands in $work/console.
boots() {
    mkdir -p "$work/root/etc/systemd/system/trial.service.d"
    printf '[Service]\nEnvironment="TRIAL=%s"\n' "$1" > "$work/root/etc/systemd/system/trial.service.d/command.conf"
    (cd "$work/root" && find . | cpio -o -H newc 2> /dev/null | gzip -1) > "$work/initrd.gz"
    timeout "${GUEST_LIMIT:-900}" qemu-system-x86_64 -accel tcg -cpu max -m 2048 -display none -monitor none \
        -serial stdio -no-reboot -nic none -kernel "$kernel/boot/vmlinuz-$release" -initrd "$work/initrd.gz" \
        -append "console=ttyS0 quiet panic=-1 no_timer_check" < /dev/null > "$work/console" 2>&1
}

test_guest() {
    machine
    boots /service.sh || true
    grep -aE '^(ok|note|FAILED|RC=)' "$work/console" || true
    check "the service works under a real systemd" grep -a '^RC=0' "$work/console"
    grep -aq '^RC=0' "$work/console" || tail -n 100 "$work/console"
}

# What docs/takeover.md has for a machine that must not go on when its daemon does not.
test_last_resort() {
    machine
    local fate said
    for fate in "killed:all are killed" "hung:nobody gets a processor" "stopped:goes on" \
        "misconfigured:is not started"; do
        said=${fate#*:}
        # A machine that neither ends nor is ended does so by the limit, with a status.
        check "the machine ends" boots "/last_resort.sh ${fate%%:*}"
        check "after \"$said\"" grep -a "$said" "$work/console"
        check "and by that" sh -c "! grep -a 'still there' '$work/console'"
    done
}

# Nothing but what the scripts call before they build.
mkdir "$work/bare"
ln -s "$(command -v bash)" "$(command -v dirname)" "$work/bare/"
for tool in debian:dh rpm:rpmbuild container:ldd; do
    check "packaging/${tool%:*}/build.sh names what is missing before it builds" \
        has "$(PATH=$work/bare packaging/"${tool%:*}"/build.sh 2>&1)" "missing: ${tool#*:} \\(package"
done
VRRPD=$(needs=() && . packaging/program.sh && echo "$program")
export VRRPD
version=$(sed -n 's/^version = "\(.*\)"/\1/p' Cargo.toml | head -1)
# Where they lie in the Debian of a trial.
debs=("/tmp/vrrpd_$version-1_$(dpkg --print-architecture).deb" "/tmp/vrrpd-keepalived_$version-1_all.deb")
for kind in debian rpm container; do
    check "packaging/$kind/build.sh" packaging/$kind/build.sh
done
[ $# -gt 0 ] || set -- deb takeover rpm unit container guest last_resort
for name in "$@"; do
    echo "## $name"
    "test_$name"
done
exit "$failed"
