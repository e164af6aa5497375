#!/usr/bin/python3 -B
"""Tests keepalived.service and the init script of the Debian package against a real systemd.

    [STEPS="test_services ..."] tests/guest/keepalived_service.py PATH_TO_VRRPD

Needs root and the packages user-mode-linux, kmod, busybox-static, systemd, psmisc and ipvsadm.
"""

from machine import HOST, REPOSITORY, VIP, Guest, expect, main, selected, wait_for

# The address owner is MASTER at once. The long interval lets the cleanup resume the instance even in a slow guest.
CONFIGURATION = f"""
global_defs {{
    script_user root
}}
vrrp_script ender {{
    script /usr/local/bin/run-request
    timeout 600
}}
vrrp_instance web {{
    interface eth0
    state MASTER
    priority 255
    advert_int 30
    virtual_router_id 51
    virtual_ipaddress {{
        {VIP}/24
    }}
    track_script {{
        ender
    }}
    notify_master /usr/local/bin/start-proxy
    notify_stop "/usr/local/bin/record notify_stop"
}}
include extra/*.conf
"""

SERVICES = f"""
vrrp_service db {{
    agent /usr/local/bin/db-agent
}}
vrrp_takeover web {{
    services {{
        db
        address
    }}
}}
virtual_server {VIP} 80 {{
    lb_algo rr
    lb_kind NAT
    protocol TCP
    real_server {HOST} 80 {{
    }}
}}
"""

SCRIPTS = {
    "record": 'echo "$*" >> /dev/test/events',
    "run-request": """[ "$EXIT_STATUS" != KILL ] || echo check during the cleanup >> /dev/test/events
[ ! -e /run/request ] || { mv /run/request /run/taken; . /run/taken; }
exit 0""",
    "drain": f"ip -o address | grep -qF {VIP}/ && record drained with the VIP",
    "start-proxy": "setsid proxy > /dev/null 2>&1 &",
    "proxy": "trap 'echo proxy terminated >> /dev/test/events; exit' TERM\nrecord proxy started\nsleep infinity & wait",
    "db-agent": """case $1 in
start) setsid sleep infinity > /dev/null 2>&1 & echo $! > /run/db ;;
stop) kill "$(cat /run/db)" && record db stopped; rm -f /run/db ;;
monitor) [ -e /run/db ] || exit 7 ;;
esac""",
}

ORDERLY = ["notify_stop", "proxy terminated"]
KILL_MAIN = "kill -9 $(cat /run/keepalived.pid)"
KILL_ALL = "pkill -9 keepalived"
# No worker can react to the death of another process.
KILL_AT_ONCE = f"pkill -STOP keepalived; {KILL_ALL}"


def events(guest):
    return (guest.directory / "events").read_text().splitlines()


def start(guest, command="systemctl start keepalived"):
    (guest.directory / "events").write_text("")
    guest.run(command)
    wait_for("notify_master has run", lambda: "proxy started" in events(guest))


def request(guest, command):
    """Lets the health check run `command`."""
    guest.run(f"echo '{command}' > /run/new && mv /run/new /run/request")


def end(guest, command, state, expected):
    start(guest)
    request(guest, command)
    wait_for(f"`{command}` ends the unit", lambda: guest.call("systemctl is-active keepalived")[1] in ("inactive", "failed"))
    left = guest.run(f"systemctl is-active keepalived; (ip -o address; ipvsadm -Sn) | grep -F {VIP}; pgrep -x 'proxy|sleep'; true")
    expect(f"`{command}` leaves nothing", (left, events(guest)[1:]), (state, expected))


def test_stop_commands(guest):
    for command in ("systemctl stop keepalived", "service keepalived stop", "/etc/init.d/keepalived stop",
                    "killall keepalived", "kill $(cat /run/keepalived.pid)"):
        end(guest, command, "inactive", ORDERLY)
    end(guest, KILL_AT_ONCE, "failed", ORDERLY)


def test_services(guest):
    guest.run("cp /etc/keepalived/services.conf /etc/keepalived/extra/")
    for command, state in (("systemctl stop keepalived", "inactive"), (KILL_MAIN, "failed"), (KILL_AT_ONCE, "failed")):
        end(guest, command, state, ["db stopped", *ORDERLY])
    # A peer would have taken over by the time of this cleanup, so notify_master must not run again.
    guest.run("sed -i 's/advert_int 30/advert_int 1/' /etc/keepalived/keepalived.conf")
    end(guest, f"pkill -STOP keepalived; sleep 2; {KILL_ALL}", "failed", ["db stopped", *ORDERLY])
    guest.run("rm /etc/keepalived/extra/*")


def test_stop_drop_in(guest):
    drop_in = "/etc/systemd/system/keepalived.service.d/override.conf"
    guest.run(f"printf '[Service]\\nExecStop=/usr/local/bin/drain\\n' > {drop_in} && systemctl daemon-reload &&"
              "cp /etc/keepalived/services.conf /etc/keepalived/extra/")
    end(guest, "systemctl stop keepalived", "inactive", ["drained with the VIP", "db stopped", *ORDERLY])
    guest.run(f"rm {drop_in} /etc/keepalived/extra/* && systemctl daemon-reload")


def test_missing_configuration(guest):
    end(guest, f"mv /etc/keepalived /etc/moved; {KILL_AT_ONCE}", "failed", ["proxy terminated"])
    guest.run("mv /etc/moved /etc/keepalived")


def test_restarts(guest):
    start(guest)
    guest.run("vrrpd --clean-up")
    expect("--clean-up leaves a running daemon alone", guest.has_vip(), True)
    start(guest, "kill -ABRT $(cat /run/keepalived.pid)")
    expect("a crash causes a restart", guest.run("systemctl show -P NRestarts keepalived"), "1")
    guest.run("printf '[Service]\\nRestart=on-failure\\n' > /etc/systemd/system/keepalived.service.d/restart.conf &&"
              "systemctl daemon-reload")
    start(guest, KILL_ALL)
    expect("a drop-in can restart after SIGKILL", guest.run("systemctl show -P NRestarts keepalived"), "2")
    guest.run("systemctl stop keepalived")


STEPS = {step.__name__: step for step in (
    test_stop_commands, test_stop_drop_in, test_services, test_missing_configuration, test_restarts)}


def test(work, vrrpd):
    guest = Guest(work, 1, vrrpd)
    guest.add_unit("keepalived.service", (REPOSITORY / "packaging/debian/vrrpd-keepalived.keepalived.service").read_text())
    guest.add_stop_drop_in()
    guest.add_unit("keepalived.service.d/test.conf", "[Unit]\nStartLimitIntervalSec=0\n")
    init_script = (REPOSITORY / "packaging/debian/vrrpd-keepalived.keepalived.init").read_text()
    guest.add_file("/etc/init.d/keepalived", init_script).chmod(0o755)
    guest.add_file("/etc/keepalived/keepalived.conf", CONFIGURATION)
    guest.add_file("/etc/keepalived/services.conf", SERVICES)
    for name, text in SCRIPTS.items():
        guest.add_file(f"/usr/local/bin/{name}", f"#!/bin/sh\n{text}\n").chmod(0o755)
    guest.power_on()
    guest.wait_for_boot()
    guest.run("ln -sf vrrpd /usr/sbin/keepalived && mkdir /etc/keepalived/extra && modprobe -d /dev/test -a ip_vs ip_vs_rr af_packet")
    for name in selected("STEPS", STEPS):
        STEPS[name](guest)


main(test)
