#!/usr/bin/python3 -B
"""Tests `systemd:` services and the packaged unit against a real systemd, including poweroff and restarts.

    tests/guest/systemd.py PATH_TO_VRRPD

Needs root and the packages user-mode-linux, kmod, busybox-static, systemd and resource-agents.
"""

import contextlib
import re

from machine import VIP, Guest, expect, main, wait_for
from restarts import test_restarts

CONFIGURATION = f"""
vrrp_instance web {{
    interface eth0
    state BACKUP
    nopreempt
    virtual_router_id 51
    priority 100
    advert_int 0.3
    version 3
    virtual_ipaddress {{
        {VIP}/24
    }}
}}
vrrp_service scratch {{
    agent ocf:heartbeat:Filesystem
    params {{
        device tmpfs
        directory /srv/scratch
        fstype tmpfs
    }}
}}
vrrp_service daemon {{
    agent /usr/local/sbin/daemon-agent
}}
vrrp_service data {{
    agent systemd:srv-data.mount
    stop_timeout 600
}}
vrrp_service db {{
    agent systemd:db
    interval 1
    timeout 600
    stop_timeout 600
}}
vrrp_service proxy {{
    agent systemd:proxy
    stop_timeout 600
}}
vrrp_service late {{
    agent systemd:late
}}
vrrp_takeover web {{
    services {{
        scratch
        daemon
        data
        db
        address
        proxy
        late
    }}
}}
"""

# Like the pgsql agent, it creates a set-group-ID directory and leaves a daemon in vrrpd's control group.
DAEMON_AGENT = """#!/bin/sh
case $1 in
start)
    mkdir -p /run/daemon && chmod 2775 /run/daemon || exit 1
    setsid sleep infinity > /dev/null 2>&1 &
    echo $! > /run/daemon/pid ;;
stop)
    [ ! -e /run/daemon/pid ] || kill "$(cat /run/daemon/pid)"
    rm -f /run/daemon/pid
    record daemon stopped ;;
monitor) kill -0 "$(cat /run/daemon/pid)" || exit 7 ;;
esac
"""

RECORD = f"""#!/bin/sh
ip -o address | grep -qF {VIP}/ && vip=" +vip"
grep -q /srv/data /proc/mounts && data=" +data"
echo "$*$vip$data" >> /dev/test/events
"""

# The pause makes stops overlap if they are not ordered. The test holds /run/gate to keep a start pending.
SERVICE = """[Service]
ExecStartPre=flock /run/gate true
ExecStart=sleep infinity
ExecStop=record %N stopping
ExecStop=sleep 0.5
ExecStopPost=record %N stopped
"""

STOP_SEQUENCE = [
    "proxy stopping +vip +data",
    "proxy stopped +vip +data",
    "db stopping +data",
    "db stopped +data",
    "daemon stopped",
]
DROP_INS = "find /run/systemd/system -name '*vrrpd.conf' -printf '%P\\n' | sort"


def agent(guest, action, unit):
    return guest.call(f"vrrpd __systemd {action} {unit}")


def wait_for_services(guest):
    command = f"ip address | grep -F {VIP}/ && test -e /run/systemd/system/late.service.d"
    wait_for("all services run", lambda: guest.succeeds(command))


def take_events(guest):
    events = guest.directory / "events"
    lines = events.read_text().splitlines() if events.exists() else []
    events.write_text("")
    return lines


def test_configuration_check(guest):
    def warnings(agent_lines):
        guest.run(f"sed 's/systemd:proxy/{agent_lines}/' /etc/keepalived/keepalived.conf > /run/checked.conf")
        return re.findall(r"names the unit `(.*?)`", guest.run("vrrpd -t -f /run/checked.conf"))

    expect("-t warns about unsuitable units", warnings("systemd:once"), ["once.service"])
    expect("-t accepts a oneshot unit that is not monitored", warnings(r"systemd:once\ninterval 0"), [])


def test_states(guest):
    expect("a missing unit is stopped", agent(guest, "monitor", "missing.service")[0], 7)
    expect("a missing unit can be stopped", agent(guest, "stop", "missing.service")[0], 0)
    expect("a missing unit is not installed", agent(guest, "start", "missing.service")[0], 5)
    expect("a start that a condition skips fails", agent(guest, "start", "skipped.service")[0], 1)
    expect("a oneshot unit starts", agent(guest, "start", "once.service")[0], 0)
    status, output = agent(guest, "start", "crashing.service")
    expect("a failed start has a reason", (status, "Result=exit-code" in output), (1, True))
    expect("a unit that waits for its automatic restart has failed", agent(guest, "monitor", "crashing.service")[0], 1)
    expect("a stop cancels the automatic restart", agent(guest, "stop", "crashing.service")[0], 0)
    status, _ = guest.call("timeout 20 vrrpd __systemd start hanging.service")
    expect("a start that systemd has given up fails, although systemd repeats it", status, 1)
    expect("a stop ends the repeated start", agent(guest, "stop", "hanging.service")[0], 0)


def test_packaged_unit(guest):
    guest.run("systemctl start vrrpd")
    wait_for_services(guest)
    expect("an agent's mount is visible to the host", guest.succeeds("grep /srv/scratch /proc/1/mounts"), True)
    expect("a unit that is ordered after vrrpd gets no cycle", "vrrpd" in guest.run("systemctl show -p Before late"), False)

    pids = "cat /run/daemon/pid; systemctl show -p MainPID db proxy"
    before = guest.run(pids)
    guest.run("vrrpd upgrade")
    expect("services keep running through an upgrade", guest.run(f"kill -0 $(cat /run/daemon/pid) && {pids}"), before)


def test_pending_unit(guest):
    guest.run("systemd-run --unit gate flock /run/gate sleep infinity")
    wait_for("the gate is locked", lambda: not guest.succeeds("flock -n /run/gate true"))
    take_events(guest)
    guest.run("systemctl restart --no-block db")
    wait_for("db is activating", lambda: guest.call("systemctl is-active db")[1] == "activating")
    expect("a monitor waits for an activating unit", guest.call("timeout 2 vrrpd __systemd monitor db.service")[0], 124)
    guest.run("systemctl stop gate && vrrpd __systemd monitor db.service")
    expect("a manual restart is not a failure", take_events(guest), ["db stopping +vip +data", "db stopped +vip +data"])


def test_stop(guest):
    guest.run("systemctl stop vrrpd")
    expect("stopping vrrpd stops the services in reverse order", take_events(guest), STOP_SEQUENCE)
    expect("stopping vrrpd removes the drop-ins", guest.run(DROP_INS), "")


def test_removed_takeover(guest):
    guest.run("systemctl start vrrpd")
    wait_for_services(guest)
    guest.run("sed -i.full '/^vrrp_service scratch/,$d' /etc/keepalived/keepalived.conf")
    status, output = guest.call("vrrpd reload")
    expect("a reload that removes the takeover needs maintenance", (status, "Safe order" in output), (1, True))
    expect("the rejected reload leaves the units running", take_events(guest), [])

    guest.run("vrrpd maintenance on --force --release web")
    wait_for("the reload is accepted", lambda: guest.succeeds("vrrpd reload"))
    wait_for("the drop-ins are removed", lambda: guest.run(DROP_INS) == "")
    expect("the safe order stops the services in reverse order", take_events(guest), STOP_SEQUENCE)
    guest.run("vrrpd maintenance off web")
    guest.run("systemctl stop vrrpd && mv /etc/keepalived/keepalived.conf.full /etc/keepalived/keepalived.conf")


def test_poweroff(guest):
    guest.run("systemctl start vrrpd")
    wait_for_services(guest)
    take_events(guest)
    # The shutdown may end the shell before it has replied.
    with contextlib.suppress(ConnectionError):
        guest.call("systemctl start --no-block --job-mode=replace-irreversibly poweroff.target")
    # The stop timeouts are longer than this wait.
    wait_for("the guest is off", lambda: not guest.is_on())
    expect("poweroff stops the services in reverse order", take_events(guest), STOP_SEQUENCE)


def test(work, vrrpd):
    guest = Guest(work, 1, vrrpd)
    guest.add_file("/etc/keepalived/keepalived.conf", CONFIGURATION)
    guest.add_file("/usr/local/sbin/daemon-agent", DAEMON_AGENT).chmod(0o755)
    guest.add_file("/usr/local/bin/record", RECORD).chmod(0o755)
    guest.add_unit("srv-data.mount", "[Mount]\nWhat=tmpfs\nWhere=/srv/data\nType=tmpfs\n")
    guest.add_unit("db.service", SERVICE)
    guest.add_unit("proxy.service", SERVICE)
    guest.add_unit("skipped.service", "[Unit]\nConditionPathExists=/missing\n[Service]\nExecStart=sleep infinity\n")
    guest.add_unit("crashing.service", "[Service]\nType=forking\nExecStart=false\nRestart=always\nRestartSec=1h\n")
    guest.add_unit("hanging.service", "[Unit]\nStartLimitIntervalSec=0\n[Service]\nType=notify\nExecStart=sleep infinity\n"
                                      "TimeoutStartSec=2\nRestart=always\nRestartSec=0\n")
    guest.add_unit("once.service", "[Service]\nType=oneshot\nExecStart=sync\n")
    guest.add_unit("late.target", "[Unit]\nAfter=vrrpd.service\n")
    guest.add_unit("late.service", "[Unit]\nAfter=late.target\n[Service]\nExecStart=sleep infinity\n")
    guest.power_on()
    guest.wait_for_boot()
    for step in (test_configuration_check, test_states, test_packaged_unit, test_pending_unit, test_stop,
                 test_removed_takeover, test_poweroff):
        step(guest)
    test_restarts(work, vrrpd)


main(test)
