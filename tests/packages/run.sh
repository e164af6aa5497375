#!/bin/bash
# Builds every package and tests it: installation, running under both names, removal and leftovers.
#
#   tests/packages/run.sh                  # all tests, with the dist builds; takes minutes
#   tests/packages/run.sh unit container   # a selection of deb, takeover, purge, rpm, unit, container, docker,
#                                          # pre_commit, guest, upgrade, tutorial, unit_choice, last_resort,
#                                          # rpm_configuration, source
#
# VRRPD names a prebuilt binary for the Debian and RPM packages, and STATIC_VRRPD one for the image; packaging/binary.sh
# builds both. platforms.sh tests the other architectures.
#
# Needs root and is part of `tests/run.sh release`. A Debian root file system is created once from this machine's apt
# sources and cached in PACKAGES_CACHE.
set -euo pipefail
cd "$(dirname "$0")/../.."
. tests/packages/checks.sh
. tests/packages/root.sh

tests/setup/install-packages.sh debhelper mmdebstrap rpm umoci jq libcap2-bin lintian cpio openssl pkg-config libssl-dev libpcre2-dev

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
export OUT=$work/packages

# notices FILE: checks that FILE names every crate whose only licence is MIT, which requires a notice in copies.
notices() {
    local name missing=0
    while read -r name; do
        zgrep -q "^$name " "$1" || { echo "no $name"; missing=1; }
    done < <(cargo tree --locked --prefix none --edges normal,no-proc-macro --format '{p}|{l}' | sed -n 's/ .*|MIT$//p')
    [ "$missing" = 0 ] && zgrep -q '^Copyright (c) Tokio Contributors' "$1"
}

# Checks that the installed vrrpd is stripped, and that its symbols are installed under its build ID.
has_separate_symbols() {
    local program=$work/root/usr/sbin/vrrpd id
    id=$(LC_ALL=C readelf -n "$program" | sed -n 's|.*Build ID: \(..\)|\1/|p')
    is "$(readelf -SW "$program" | grep -cE '\.(symtab|debug_line) ')" 0 &&
        has "$(readelf -SW "$work/root/usr/lib/debug/.build-id/$id.debug")" '\.symtab '
}

# Checks that every page for operators is installed as Markdown and HTML, and that every manual page is.
has_whole_manual() {
    local page share=$work/root/usr/share
    [ ! -e "$share/doc/vrrpd/docs/dev" ] || return 1
    for page in README.md docs/*.md docs/{guides,reference}/*.md; do
        ls "$share/doc/vrrpd/$page" "$share/doc/vrrpd/${page%.md}.html" || return 1
    done
    for page in docs/man/*; do
        zcmp "$page" "$share/man/man${page##*.}/${page##*/}.gz" || return 1
    done
}

has_genhash_page() { zgrep -q '^genhash$' "$work/root/usr/share/man/man1/genhash.1.gz"; }

has_stop_drop_in() {
    cmp {packaging/systemd,"$work/root/usr/lib/systemd/system/keepalived.service.d"}/zzz-vrrpd-stop.conf
}

# Checks that `vrrpd` is a system user that cannot log in, with a group of its own.
has_user() {
    has "$(inside id vrrpd)" '^uid=[1-9][0-9]{2}\(vrrpd\) gid=[0-9]+\(vrrpd\) groups=[0-9]+\(vrrpd\)$' &&
        has "$(inside getent passwd vrrpd)" ':/usr/sbin/nologin$'
}

# Lists all files except the state of the package managers and the backups of the user database.
files() {
    (cd "$work/root" && find . \( -path ./var/lib/dpkg -o -path ./var/lib/rpm -o -path ./var/log -o -path ./var/cache \
        -o -path ./proc -o -path ./dev -o -path './etc/*-' \) -prune -o -printf '%p %y %m %l\n' | sort)
}

test_deb() {
    debian
    cp "$OUT"/*.deb "$work/root/tmp/"
    files > "$work/before"
    check "the .deb can be installed" inside dpkg -i "${debs[0]}"
    check "it runs" has "$(inside vrrpd -v 2>&1)" "^vrrpd v$version"
    check "an ordinary user has it on the PATH" has "$(inside env PATH=/usr/bin:/bin vrrpd -v 2>&1)" "^vrrpd v$version"
    check "it has created the user" has_user
    local library
    for library in libssl3 libpcre2-8-0; do
        check "it depends on $library" has "$(inside dpkg-query -W -f '${Depends}' vrrpd)" "$library \\(>= "
    done
    check "the strict sandbox is installed" cmp packaging/systemd/strict.conf "$work/root/usr/share/vrrpd/strict.conf"
    check "the whole manual is installed" has_whole_manual
    check "the licence notices are installed" notices "$work/root/usr/share/doc/vrrpd/notices.txt.gz"
    check "it does not start by itself" is "$(inside systemctl is-enabled vrrpd 2>&1)" disabled
    check "its symbols can be installed" inside dpkg -i "${debs[0]/vrrpd_/vrrpd-dbgsym_}"
    check "the binary is stripped and has separate symbols" has_separate_symbols
    # State that the daemon keeps across restarts.
    mkdir "$work/root/var/lib/vrrpd"
    touch "$work/root/var/lib/vrrpd/maintenance"
    check "the .deb can be removed" inside dpkg -P vrrpd-dbgsym vrrpd
    files > "$work/after"
    check "nothing of it is left" diff "$work/before" "$work/after"
    inside userdel vrrpd
    rm "$work/root/bin/systemd-sysusers"
    check "the .deb can be installed without systemd-sysusers" inside dpkg -i "${debs[0]}"
    check "and then creates the user too" has_user
    check "lintian has no error" lint_debs "$OUT"
    check "the .debs can be made again" env OUT="$work/again" packaging/debian/build.sh
    check "and are the same" diff <(cd "$OUT" && sha256sum ./*.deb) <(cd "$work/again" && sha256sum ./*.deb)
}

# restarts NAME COMMAND...: prints how often COMMAND makes the packages restart NAME.service.
restarts() { systemctl_calls "restart.* $1\.service" "${@:2}"; }
# systemctl_calls PATTERN COMMAND...: counts the matching calls. A chroot has no systemd, so a stub records them. It
# reports every unit as enabled and active.
systemctl_calls() {
    local systemctl=$work/root/usr/bin/systemctl pattern=$1
    shift
    mkdir -p "$work/root/run/systemd/system"
    mv "$systemctl" "$work/systemctl"
    # The stub reports a running daemon, which cannot be upgraded in place because there is no /proc.
    printf '#!/bin/sh\necho "$@" >> /asked\n[ "$1" != show ] || echo 1\n' > "$systemctl"
    echo 'case "$*" in *is-enabled*) echo enabled ;; esac' >> "$systemctl"
    chmod 755 "$systemctl"
    "$@" > "$work/output" 2>&1 || cat "$work/output"
    grep -c "$pattern" "$work/root/asked" || true
    mv "$work/systemctl" "$systemctl"
    (cd "$work/root" && rm -f asked && rmdir -p --ignore-fail-on-non-empty run/systemd/system)
}

# Replaces keepalived with vrrpd-keepalived, and back.
test_takeover() {
    debian
    cp "$OUT"/*.deb "$cache/keepalived.deb" "$work/root/tmp/"
    check "keepalived is there" inside dpkg -i /tmp/keepalived.deb
    echo 'DAEMON_ARGS="-D"' > "$work/root/etc/default/keepalived"
    cp keepalived.conf.example "$work/root/etc/keepalived/keepalived.conf"
    check "vrrpd-keepalived takes its place" \
        inside apt-get install -q -y "${debs[@]}"
    check "the keepalived command runs vrrpd" has "$(inside keepalived -v 2>&1)" "^Keepalived v2\.4\.3 \(vrrpd v$version\)"
    check "the unit for Debian is installed" \
        cmp packaging/debian/vrrpd-keepalived.keepalived.service "$work/root/lib/systemd/system/keepalived.service"
    check "with the drop-in that stops the daemon" has_stop_drop_in
    check "its options are kept" is "$(cat "$work/root/etc/default/keepalived")" 'DAEMON_ARGS="-D"'
    check "its configuration is kept" cmp keepalived.conf.example "$work/root/etc/keepalived/keepalived.conf"
    check "the service stays enabled" is "$(inside systemctl is-enabled keepalived 2> /dev/null)" enabled
    check "an upgrade of vrrpd alone starts it again" is "$(restarts keepalived inside dpkg -i "${debs[0]}")" 1
    check "an upgrade of both does so once" is "$(restarts keepalived inside dpkg -i "${debs[@]}")" 1
    check "an upgrade does not displace a running vrrpd.service" \
        is "$(systemctl_calls ' start keepalived' inside dpkg -i "${debs[1]}")" 0
    check "vrrpd can be downgraded alone" has "$(inside dpkg-query -W -f '${Depends}' vrrpd-keepalived)" '(^|, )vrrpd(,|$)'
    check "it depends on iproute2, like keepalived" has "$(inside dpkg-query -W -f '${Depends}' vrrpd-keepalived)" iproute2
    check "it recommends ipvsadm, like keepalived" is "$(inside dpkg-query -W -f '${Recommends}' vrrpd-keepalived)" ipvsadm
    check "genhash has a manual page" has_genhash_page
    check "the init script is replaced" has_init_script "${debs[1]}"
    check "the way back" inside apt-get install -q -y --allow-downgrades /tmp/keepalived.deb
    check "keepalived is keepalived again" has "$(inside keepalived -v 2>&1)" "^Keepalived v2\.2\.7 "
    check "with its init script" has_init_script /tmp/keepalived.deb
    check "with its options" is "$(cat "$work/root/etc/default/keepalived")" 'DAEMON_ARGS="-D"'
    check "and its configuration" cmp keepalived.conf.example "$work/root/etc/keepalived/keepalived.conf"
}

apt_install() { inside apt-get install -q -y --allow-downgrades "$@"; }
service_is() { is "$(inside systemctl is-enabled keepalived 2> /dev/null)" "$1"; }
# has_init_script PACKAGE_FILE: checks that the init script is executable and comes from that package.
has_init_script() {
    local script=./etc/init.d/keepalived
    test -x "$work/root/$script" && dpkg-deb --fsys-tarfile "$work/root/$1" | tar -xO $script | cmp - "$work/root/$script"
}

# Purging the package that has been replaced must not affect the other one.
test_purge() {
    debian
    cp "$OUT"/*.deb "$cache/keepalived.deb" "$work/root/tmp/"
    check "vrrpd-keepalived can be installed on a fresh node" apt_install "${debs[@]}"
    check "with an init script" has_init_script "${debs[1]}"
    local state
    for state in enabled disabled; do
        [ $state = enabled ] || inside systemctl disable keepalived > /dev/null 2>&1
        check "keepalived replaces it" apt_install /tmp/keepalived.deb
        check "vrrpd-keepalived can be purged" inside dpkg -P vrrpd-keepalived
        check "the service stays $state" service_is $state
        check "keepalived has its init script" has_init_script /tmp/keepalived.deb
        check "vrrpd-keepalived replaces keepalived" apt_install "${debs[1]}"
        check "keepalived can be purged" inside dpkg -P keepalived
        check "the service stays $state" service_is $state
        check "vrrpd-keepalived has its init script" has_init_script "${debs[1]}"
        check "vrrpd-keepalived can be upgraded" inside dpkg -i "${debs[1]}"
        check "the service stays $state" service_is $state
    done
    inside systemctl enable keepalived > /dev/null 2>&1
    check "the last package can be purged" inside dpkg -P vrrpd-keepalived vrrpd
    check "nothing of the service is left" is "$(inside find /etc /var/lib/systemd -name '*keepalived*')" ""
    # The stub reports a running vrrpd.service, which is replaced only if keepalived.service has a configuration.
    install -D -m 644 keepalived.conf.example "$work/root/etc/keepalived/keepalived.conf"
    check "a first installation starts the service" is "$(systemctl_calls ' start keepalived' inside dpkg -i "${debs[@]}")" 1
    check "a removal stops it" is "$(systemctl_calls 'stop keepalived' inside dpkg -r vrrpd-keepalived)" 1
}

test_rpm() {
    debian
    # RPM distributions have these directories.
    mkdir -p "$work"/root/{etc/sysconfig,usr/share/licenses,usr/share/fish/vendor_completions.d,usr/share/zsh/site-functions}
    files > "$work/before"
    # The libraries come from Debian, so rpm cannot know of them.
    check "the .rpms can be installed" packaged -i "$OUT"/*.rpm
    check "they have created the user" has_user
    local library
    for library in libssl.so.3 libpcre2-8.so.0; do
        check "they require $library" has "$(rpm -qp --requires "$OUT"/vrrpd-"$version"-*.rpm)" "^$library"
    done
    check "they hold what they should" packaged -V vrrpd vrrpd-keepalived
    local unit=/usr/lib/systemd/system/keepalived.service
    check "the unit for RPM is installed" cmp packaging/rpm/keepalived.service "$work/root$unit"
    check "with the drop-in that stops the daemon" has_stop_drop_in
    check "and the generator" test -x "$work/root/usr/lib/systemd/system-generators/vrrpd-keepalived-generator"
    check "systemd has no complaint about it" is "$(inside systemd-analyze verify --man=no $unit 2>&1)" ""
    # systemd-analyze creates this directory, which must not count as a leftover of the packages.
    rm -r "$work/root/run/systemd"
    check "the whole manual is installed" has_whole_manual
    check "genhash has a manual page" has_genhash_page
    check "the binary is stripped and has separate symbols" has_separate_symbols
    check "an upgrade of vrrpd alone starts keepalived.service again" \
        is "$(restarts keepalived packaged -U --replacepkgs "$OUT"/vrrpd-"$version"-*.rpm)" 1
    check "an upgrade of both does so once" is "$(restarts keepalived packaged -U --replacepkgs "$OUT"/*.rpm)" 1
    check "the .rpms can be made again" env OUT="$work/again" packaging/rpm/build.sh
    check "and are the same" diff <(cd "$OUT" && sha256sum ./*.rpm) <(cd "$work/again" && sha256sum ./*.rpm)
    check "vrrpd runs under both names" \
        has "$(inside vrrpd -v 2>&1; inside keepalived -v 2>&1)" "^Keepalived v2\.4\.3 \(vrrpd v$version\)"
    check "the .rpms can be removed" packaged -e vrrpd vrrpd-keepalived vrrpd-debuginfo
    files > "$work/after"
    check "nothing of them is left" diff "$work/before" "$work/after"
}

test_rpm_configuration() { tests/packages/rpm_configuration.sh "$OUT" || failed=1; }
# Without VRRPD, so that the recipes compile the daemon.
test_source() { env --unset VRRPD tests/packages/source.sh || failed=1; }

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

# Does what a container engine would: the image as root directory, a network, /proc, /run, /dev/null, a mounted
# configuration, and the daemon as process 1 with only the two capabilities that it needs. A second daemon outside
# the container takes over when the container's probe fails.
test_container() {
    check "packaging/container/build.sh" env VRRPD="${STATIC_VRRPD:-}" packaging/container/build.sh
    mkdir -p "$work/image" "$work/etc"
    tar -C "$work/image" -xf "$OUT/vrrpd-$version-$arch.oci.tar"
    check "the image can be unpacked" umoci unpack --image "$work/image:vrrpd:$version" "$work/bundle"
    openssl req -x509 -newkey ed25519 -nodes -keyout "$work/key.pem" -out "$work/etc/ca.pem" -subj /CN=localhost 2> /dev/null
    cat > "$work/etc/keepalived.conf" << 'END'
vrrp_script server {
    probe https://localhost:8443/ ca_file /etc/keepalived/ca.pem
    probe ping 10.0.0.2 dev lan0
    timeout 5
}
vrrp_instance web {
    interface lan0
    virtual_router_id 51
    priority 200
    track_script {
        server
    }
    virtual_ipaddress {
        10.0.0.100/24
    }
}
END
    sed '1,5d; /track_script/,/}/d; s/priority 200/priority 100/' "$work/etc/keepalived.conf" > "$work/peer.conf"
    check "the image has the licence notices" notices "$work/bundle/rootfs/usr/share/doc/vrrpd/notices.txt.gz"
    check "those of the C libraries too" \
        is "$(zgrep -cE '^(OpenSSL [0-9.]+|PCRE2|musl) \(' "$work/bundle/rootfs/usr/share/doc/vrrpd/notices.txt.gz")" 3
    check "the image has the user" grep '^vrrpd:' "$work/bundle/rootfs/etc/passwd"
    local root=$work/bundle/rootfs lan=vrrpd-packages-$$ peer=vrrpd-packages-$$-peer entry drop shell name
    entry=$(jq -r '.process.args | @sh' "$work/bundle/config.json")
    drop=$(capsh --print | sed -n 's/^Bounding set =//p' | tr , '\n' | grep -vE '^cap_net_(admin|raw)$' | paste -sd,)
    ip netns add "$lan"
    ip netns add "$peer"
    ip -n "$lan" link add lan0 type veth peer name lan0 netns "$peer"
    for name in lo lan0; do ip -n "$lan" link set "$name" up; done
    ip -n "$peer" link set lan0 up
    ip -n "$lan" address add 10.0.0.1/24 dev lan0
    ip -n "$peer" address add 10.0.0.2/24 dev lan0
    start_https_server "$lan"
    local server=$!
    shell="mount -t proc proc $root/proc; mount -t tmpfs tmpfs $root/run; mount --bind $work/etc $root/etc/keepalived
        touch $root/dev/null; mount --bind /dev/null $root/dev/null
        set -- $entry; program=\$1; shift
        exec capsh --chroot=$root --drop=$drop --shell=\$program -- \"\$@\""
    ip netns exec "$lan" unshare --mount --pid --fork --kill-child sh -c "$shell" > "$work/container.log" 2>&1 &
    local engine=$! first
    check "the daemon holds the VIP" wait_for "$lan" "10\.0\.0\.100/24"
    # If the daemon has exited, its log has the reason.
    first=$(pgrep -P "$engine") ||
        { cat "$work/container.log"; kill "$server"; ip netns del "$lan"; ip netns del "$peer"; return; }
    check "with two capabilities" is "$(sed -n 's/^CapEff:\t*//p' "/proc/$first/status")" 0000000000003000
    check "the health probe succeeds" nsenter -t "$first" --mount --pid --net --root /usr/sbin/vrrpd --alive

    STATE_DIRECTORY=$work ip netns exec "$peer" "$VRRPD" -n -l -G -f "$work/peer.conf" -p "$work/peer.pid" \
        -r "$work/peer-vrrp.pid" > "$work/peer.log" 2>&1 &
    local backup=$!
    kill "$server"
    wait "$server" || true
    check "the VIP moves when the probe fails" wait_for "$peer" "10\.0\.0\.100/24"
    check "why gives the cause" has "$(nsenter -t "$first" --mount --pid --net --root /usr/sbin/vrrpd why 2>&1)" \
        "https://localhost:8443/ failed: connection refused"
    check "the container has released the VIP" is "$(count_vips "$lan")" 0
    start_https_server "$lan"
    server=$!
    check "the VIP returns when the probe succeeds" wait_for "$lan" "10\.0\.0\.100/24"
    kill "$backup"
    wait "$backup" || true

    kill -TERM "$first"
    local status=0
    wait "$engine" || status=$?
    check "the daemon stops cleanly" is "$status" 0
    check "the VIP is removed" is "$(count_vips "$lan")" 0
    kill "$server"
    ip netns del "$lan"
    ip netns del "$peer"
    [ "$failed" = 0 ] || cat "$work/container.log"
}
# start_https_server NAMESPACE: starts the server that the container probes, as a background job.
start_https_server() {
    ip netns exec "$1" openssl s_server -accept 127.0.0.1:8443 -www -cert "$work/etc/ca.pem" -key "$work/key.pem" \
        > /dev/null 2>&1 &
}
count_vips() { ip -n "$1" -o address show dev lan0 | grep -c '10\.0\.0\.100' || true; }
wait_for() {
    local end=$((SECONDS + 20))
    until ip -n "$1" -o address show dev lan0 | grep -q "$2"; do
        [ "$SECONDS" -lt "$end" ] || return 1
        sleep 0.2
    done
}

# Loads the image into Debian's Docker. The engine is only unpacked, and runs in namespaces of its own.
test_docker() {
    check "packaging/container/build.sh" env VRRPD="${STATIC_VRRPD:-}" packaging/container/build.sh
    mkdir "$work/docker"
    (cd "$work/docker" && apt-get download -qq docker.io containerd runc 2> /dev/null && for deb in *.deb; do dpkg -x "$deb" .; done)
    check "docker load accepts the image" has "$(timeout -s KILL 120 unshare --mount-proc --net --pid --fork --kill-child \
        tests/packages/docker_load.sh "$work/docker" "$OUT/vrrpd-$version-$arch.oci.tar" 2>&1)" "^Loaded image: vrrpd:$version"
}

# run_hook ID: runs a hook of $work/hooks on all files of $work/site.
run_hook() (
    cd "$work/site" && git add . &&
        PATH=$work/bin:$PATH PRE_COMMIT_HOME=$work/pre-commit pre-commit try-repo "$work/hooks" "$1" --all-files
)
test_pre_commit() {
    command -v pre-commit > /dev/null || tests/setup/install-packages.sh pre-commit
    mkdir -p "$work"/{bin,hooks} "$work"/site/keepalived/{conf.d,sysctl.d,keepalived.service.d}
    ln -s "$VRRPD" "$work/bin/vrrpd"
    cp .pre-commit-hooks.yaml "$work/hooks/"
    (cd "$work/hooks" && git init -q && git add . && git -c user.name=test -c user.email=test@localhost commit -qm hooks)
    git init -q "$work/site"
    local role=$work/site/keepalived
    printf 'vrrp_instance web {\n    include conf.d/*.conf\n    include vips.conf\n}\n' > "$role/keepalived.conf"
    printf 'interface eth0\nvirtual_router_id 51\n' > "$role/conf.d/keepalived-web.conf"
    printf 'virtual_ipaddress {\n    10.0.0.100/24\n}\n' > "$role/vips.conf"
    echo 'net.ipv4.ip_forward  =  1' | tee "$role/keepalived-sysctl.conf" > "$role/sysctl.d/keepalived.conf"
    printf '[Service]\n  Restart=always\n' > "$role/keepalived.service.d/restart.conf"
    check "the check hook accepts included files and those of other programs" run_hook vrrpd-check-config
    check "so does the format hook" run_hook vrrpd-format-config
    echo '  priority 100' >> "$role/vips.conf"
    check "an included file is formatted" has "$(run_hook vrrpd-format-config)" "files were modified"
    printf 'global_defs {\n    vrrp_strict\n}\n' >> "$role/keepalived.conf"
    check "a warning that predicts an outage fails the hook" has "$(run_hook vrrpd-check-config)" "Check failed because"
    echo 'priorty 100' >> "$role/vips.conf"
    check "an error in an included file is found" has "$(run_hook vrrpd-check-config)" "vips.conf:.*unknown-keyword"
}

# Prepares a guest that boots systemd and has the packages installed. It shares the kernel cache of tests/guest.
machine() {
    debian
    cp "$OUT"/*.deb "$work/root/tmp/"
    inside dpkg -i "${debs[@]}" > /dev/null 2>&1
    # The tests start vrrpd.service too, which systemctl refuses while only keepalived.service is enabled.
    inside systemctl disable keepalived > /dev/null 2>&1
    rm -rf "$work"/root/{tmp,var/cache,usr/share/{doc,man,locale}}/*
    kernel=$(tests/setup/kernel.sh)
    local module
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
    # A login prompt would take the console away from the test.
    inside systemctl mask serial-getty@ttyS0.service > /dev/null 2>&1
    ln -sf /lib/systemd/systemd "$work/root/init"
    mkdir -p "$work/root/etc/systemd/system/multi-user.target.wants"
    ln -sf ../trial.service "$work/root/etc/systemd/system/multi-user.target.wants/"
}

# boots COMMAND: runs COMMAND in the guest until it powers off or times out. The output is in $work/console.
boots() {
    mkdir -p "$work/root/etc/systemd/system/trial.service.d"
    printf '[Service]\nEnvironment="TRIAL=%s"\n' "$1" > "$work/root/etc/systemd/system/trial.service.d/command.conf"
    (cd "$work/root" && find . | cpio -o -H newc 2> /dev/null | gzip -1) > "$work/initrd.gz"
    timeout "${GUEST_LIMIT:-900}" "$(tests/setup/qemu.sh)" -accel tcg -cpu max -m 2048 -display none -monitor none \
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

# Writes $work/disk: a Debian for user-mode Linux, with the packages to install in /srv.
create_disk() {
    tests/setup/install-packages.sh e2fsprogs user-mode-linux kmod busybox-static iproute2 iputils-ping python3
    local released
    released=$(tests/setup/released.sh debs)
    debian
    isolate_root
    install -D -m 644 -t "$work/root/srv/old" "$released"/vrrpd{,-keepalived}_*.deb
    install -D -m 644 -t "$work/root/srv/new" "$OUT"/vrrpd{,-keepalived}_*.deb
    install -m 644 "$cache/keepalived.deb" "$work/root/srv/"
    local age
    for age in old new; do
        dpkg-deb --fsys-tarfile "$work/root/srv/$age"/vrrpd_*.deb | tar -xO ./usr/sbin/vrrpd > "$work/root/srv/$age/vrrpd"
    done
    rm -f "$work/disk"
    mke2fs -q -t ext4 -d "$work/root" "$work/disk" 2G
}

# Upgrades a running pair from the packages of the last release, and rolls it back.
test_upgrade() {
    create_disk
    DISK=$work/disk PYTHONPATH=tests/guest python3 -B tests/packages/upgrade.py "$VRRPD" || failed=1
}

# Follows the tutorial with the real package.
test_tutorial() {
    PACKAGE=$OUT/vrrpd_$version-1_$arch.deb SCENARIO=tutorial tests/hosts/run.sh "$VRRPD" || failed=1
}

# Installs, upgrades and removes vrrpd-keepalived while either unit runs.
test_unit_choice() {
    create_disk
    DISK=$work/disk PYTHONPATH=tests/guest python3 -B tests/packages/unit_choice.py "$VRRPD" || failed=1
}

# Tests the settings from docs/guides/split-brain.md that reboot a machine whose daemon fails.
test_last_resort() {
    machine
    local event output
    for event in "killed:all are killed" "hung:the CPU is starved" "stopped:goes on" \
        "misconfigured:is not started"; do
        output=${event#*:}
        # If the guest keeps running, the timeout makes this check fail.
        check "the machine ends" boots "/last_resort.sh ${event%%:*}"
        check "after \"$output\"" grep -a "$output" "$work/console"
        grep -aq "$output" "$work/console" || tail -n 100 "$work/console"
        check "that event ended it" sh -c "! grep -a 'still there' '$work/console'"
    done
}

# A PATH with only the commands that the build scripts need in order to report missing tools.
mkdir "$work/bare"
ln -s "$(command -v bash)" "$(command -v dirname)" "$work/bare/"
for tool in debian:dh rpm:rpmbuild container:gzip static:gzip source:dpkg-source source:rpmbuild; do
    check "packaging/${tool%:*}/build.sh names what is missing before it builds" \
        has "$(PATH=$work/bare packaging/"${tool%:*}"/build.sh 2>&1)" "missing: ${tool#*:} \\(package"
done
VRRPD=$(realpath "${VRRPD:-$(packaging/binary.sh "$HOSTTYPE-unknown-linux-gnu")}")
export VRRPD
version=$(sed -n 's/^version = "\(.*\)"/\1/p' Cargo.toml | head -1)
arch=$(dpkg --print-architecture)
# The paths of the packages inside the test's Debian.
debs=("/tmp/vrrpd_$version-1_$arch.deb" "/tmp/vrrpd-keepalived_$version-1_all.deb")
for kind in debian rpm; do
    check "packaging/$kind/build.sh" packaging/$kind/build.sh
done
[ $# -gt 0 ] || set -- deb takeover purge rpm unit container docker pre_commit guest upgrade tutorial unit_choice last_resort rpm_configuration source
for name in "$@"; do
    echo "## $name"
    "test_$name"
done
exit "$failed"
