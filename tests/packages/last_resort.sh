#!/bin/bash
# Runs in a guest with systemd as process 1, using the settings from docs/guides/split-brain.md that reboot a machine
# whose daemon fails. $1 selects the failure. The guest is expected to end, so the host evaluates the console.
exec > /dev/ttyS0 2>&1
ip link add lan0 type veth peer name lan1
ip link set lan0 up
ip link set lan1 up
ip address add 10.0.0.1/24 dev lan0
mkdir -p /etc/keepalived /etc/systemd/system.conf.d /etc/systemd/system/vrrpd.service.d
printf 'vrrp_instance web {\ninterface lan0\nvirtual_router_id 51\npriority 200\nvirtual_ipaddress {\n%s\n}\n}\n' \
    10.0.0.100/24 > /etc/keepalived/keepalived.conf
modprobe softdog
printf '[Manager]\nRuntimeWatchdogSec=10\n' > /etc/systemd/system.conf.d/watchdog.conf
cat > /etc/systemd/system/vrrpd.service.d/last-resort.conf << 'DROPIN'
[Unit]
FailureAction=reboot-immediate
[Service]
ExecCondition=/usr/sbin/vrrpd -t $DAEMON_ARGS $KEEPALIVED_OPTIONS $VRRPD_OPTIONS
DROPIN
systemctl daemon-reexec
systemctl start vrrpd
until ip -o address show dev lan0 | grep -q '10\.0\.0\.100/24'; do sleep 0.2; done

case $1 in
    # A stop by an operator is not a failure.
    stopped)
        systemctl stop vrrpd
        sleep 5
        echo "goes on"
        systemctl poweroff --force --force
        ;;
    # A bad configuration must not cause a reboot loop.
    misconfigured)
        systemctl stop vrrpd
        echo 'vrrp_instance db {' >> /etc/keepalived/keepalived.conf
        systemctl start vrrpd
        sleep 5
        echo "is not started"
        systemctl poweroff --force --force
        ;;
    killed)
        echo "all are killed"
        systemctl kill --kill-whom=all --signal=KILL vrrpd
        ;;
    # Like memory exhaustion or a driver that hogs every CPU: the kernel still answers for the VIP.
    hung)
        echo -1 > /proc/sys/kernel/sched_rt_runtime_us
        echo "the CPU is starved"
        chrt --fifo 99 sh -c 'while :; do :; done'
        ;;
esac
sleep 60
echo "still there"
systemctl poweroff --force --force
