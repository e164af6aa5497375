#!/bin/bash
# Runs in a guest with systemd as process 1: starts, reloads, upgrades and stops the service under both names.
exec > /dev/ttyS0 2>&1
failed=0
check() {
    local what=$1 end=$((SECONDS + 60))
    shift
    until "$@" > /tmp/output 2>&1; do
        if [ "$SECONDS" -ge "$end" ]; then
            echo "FAILED: $what"
            cat /tmp/output
            failed=1
            return
        fi
        sleep 0.5
    done
    echo "ok: $what"
}
address() { ip -o address show dev lan0 | grep -q '10\.0\.0\.100/24'; }
no_address() { ! address; }
logged() { journalctl -b --no-pager -t "$1" | grep -q "$2"; }
# upgrade_warns NAME COUNT
upgrade_warns() { test "$(/usr/lib/vrrpd/upgrade-service "$1.service" 2>&1 | grep -c 'STILL RUNS')" = "$2"; }
journal_of() { journalctl -b --no-pager -u "$1" | tail -n 20; }

ip link add lan0 type veth peer name lan1
ip link set lan0 up
ip link set lan1 up
ip address add 10.0.0.1/24 dev lan0
mkdir -p /etc/keepalived /etc/default
echo 'DAEMON_ARGS="-D"' > /etc/default/keepalived
configure() {
    printf 'vrrp_instance web {\ninterface lan0\nvirtual_router_id 51\npriority %s\nvirtual_ipaddress {\n%s\n}\n}\n' \
        "$1" 10.0.0.100/24 > /etc/keepalived/keepalived.conf
}

for name in keepalived vrrpd; do
    configure 200
    check "$name.service starts" systemctl start $name
    check "$name holds the VIP" address
    configure 150
    check "$name.service reloads" systemctl reload $name
    check "$name has read the new configuration" logged "$([ $name = vrrpd ] && echo vrrpd || echo Keepalived)" "Reload complete"
    check "$name still runs" systemctl is-active $name
    check "$name still holds the VIP" address
    # This is what a package upgrade runs.
    main=$(systemctl show -p MainPID --value $name)
    check "$name.service is upgraded" /usr/lib/vrrpd/upgrade-service $name.service
    check "$name logs the upgrade" logged "$([ $name = vrrpd ] && echo vrrpd || echo Keepalived)" "Upgrade complete"
    check "in the same process" test "$main" = "$(systemctl show -p MainPID --value $name)"
    check "$name holds the VIP after the upgrade" address
    check "$name is active" systemctl is-active $name
    check "a successful upgrade has no warning" upgrade_warns $name 0
    echo 'vrrp_instance broken {' >> /etc/keepalived/keepalived.conf
    check "a refused upgrade has a warning" upgrade_warns $name 1
    check "and restarts nothing" test "$main" = "$(systemctl show -p MainPID --value $name)"
    [ $failed = 0 ] || journal_of $name
done
check "the other name's service has ended" sh -c '! systemctl is-active keepalived'
check "the worker logs as Keepalived_vrrp" logged Keepalived_vrrp "Entering MASTER STATE"
check "and as vrrpd_vrrp" logged vrrpd_vrrp "Entering MASTER STATE"

check "vrrpd.service stops" systemctl stop vrrpd
check "the VIP is removed" no_address
check "the stop was clean" sh -c 'systemctl show -p Result vrrpd | grep -q success'
[ $failed = 0 ] || journal_of vrrpd
echo "RC=$failed"
sync
systemctl poweroff --force --force
