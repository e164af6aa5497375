#!/usr/bin/python3 -B
"""Tests the packaged units with common drop-ins against a real systemd.

    [UNITS="deb rpm vrrpd"] [STEPS="late_interface ..."] tests/guest/drop_ins.py PATH_TO_VRRPD

Needs root and the packages user-mode-linux, kmod, busybox-static, sudo and systemd.
"""

import shlex

from machine import REPOSITORY, VIP, Guest, expect, main, selected, wait_for

UNITS = {
    "deb": "packaging/debian/vrrpd-keepalived.keepalived.service",
    "rpm": "packaging/rpm/keepalived.service",
    "vrrpd": "packaging/systemd/vrrpd.service",
}

SCRIPTS = {
    "wrapper": "/usr/sbin/keepalived --dont-fork\nexit $?",
    "start-proxy": "setsid sleep infinity > /dev/null 2>&1 &",
    # `tail` fills the memory, because /dev/zero has no end of line.
    "exhaust-memory": "tail /dev/zero > /dev/null 2>&1 &",
    # The `chroot` call is not in @system-service.
    "try-chroot": "chroot / true; echo $? > /run/site/status",
    "try-sudo": "sudo -n true; echo $? > /run/site/status",
    "drain": f"vrrpd --alive && ip -o address | grep -qF {VIP}/; echo $? > /run/site/status",
    "find-proxy": "pgrep -xf 'sleep infinity'; echo $? > /run/site/status",
}

AS_USER_DAEMON = ("User=daemon", "AmbientCapabilities=CAP_NET_ADMIN CAP_NET_RAW", "RuntimeDirectory=site",
                  'Environment="DAEMON_ARGS=-p /run/site/main.pid -r /run/site/vrrp.pid"')


def configuration(interface="eth0", notify_master=None, script_user="root"):
    """Returns the configuration of an address owner, which is MASTER at once."""
    notify = f"notify_master /usr/local/bin/{notify_master} {script_user}" if notify_master else ""
    return f"""
vrrp_instance web {{
    interface {interface}
    state MASTER
    priority 255
    virtual_router_id 51
    virtual_ipaddress {{
        {VIP}/24
    }}
    {notify}
}}
"""


class Unit:
    """One of `UNITS` in a running guest."""

    def __init__(self, guest, kind):
        self.guest = guest
        self.kind = kind
        self.name = "vrrpd" if kind == "vrrpd" else "keepalived"

    def install(self, *drop_in, config=configuration()):
        """Installs the unit with a drop-in that has the given lines."""
        path = f"/etc/systemd/system/{self.name}.service"
        text = "\n".join(["[Unit]", "StartLimitIntervalSec=0", "[Service]", *drop_in, ""])
        self.guest.run(f"""set -e
            mkdir -p {path}.d /etc/keepalived /run/site
            cp /units/{self.kind} {path}
            printf %s {shlex.quote(text)} > {path}.d/site.conf
            printf %s {shlex.quote(config)} > /etc/keepalived/keepalived.conf
            systemctl daemon-reload""")

    def systemctl(self, command):
        return self.guest.run(f"systemctl {command} {self.name}")

    def show(self, name):
        return self.systemctl(f"show -P {name}")

    def start(self):
        self.systemctl("start")
        expect("the unit starts", self.show("ActiveState"), "active")
        wait_for("the node holds the VIP", self.guest.has_vip)

    def reset(self):
        """Stops the unit, and removes the files of a step."""
        self.systemctl("stop")
        wait_for("the daemon has exited", lambda: not self.guest.succeeds(f"pgrep {self.name}"))
        expect("a stop removes the VIP", self.guest.has_vip(), False)
        self.guest.run("rm -rf /run/keepalived /run/site /var/lib/vrrpd /etc/sysconfig/keepalived")


def script_status(guest):
    wait_for("the script has run", lambda: guest.succeeds("test -s /run/site/status"))
    return int(guest.run("cat /run/site/status"))


def late_interface(guest, unit):
    unit.install("Restart=always", "RestartSec=1", config=configuration(interface="late"))
    expect("the first start fails", guest.succeeds(f"systemctl start {unit.name}"), False)
    expect("Restart=always retries", unit.show("ActiveState"), "activating")
    guest.run("ip link add late up multicast on type dummy && ip address add 198.51.100.1/24 dev late")
    wait_for("the node holds the VIP", guest.has_vip)
    unit.systemctl("stop")
    guest.run("ip link delete late")


def configuration_error(guest, unit):
    unit.install(config=configuration(interface="missing"))
    guest.call(f"systemctl start {unit.name}")
    expect("a configuration error causes no restart", (unit.show("ActiveState"), unit.show("ExecMainStatus")), ("failed", "2"))


def directory_owners(guest, unit):
    unit.install()
    guest.run("install -d -o daemon -g bin -m 770 /run/keepalived && install -o nobody -m 640 /dev/null /run/keepalived/weight")
    unit.start()
    unit.systemctl("reload")
    owners = guest.run("stat -c %U:%G:%a /run/keepalived /run/keepalived/weight").split()
    expect("a start and a reload keep the owners and modes", owners, ["daemon:bin:770", "nobody:root:640"])


def pid_directory_owner(guest, unit):
    # Without the control sockets, the directory is empty as soon as the pid files are removed.
    unit.install(config="use_pid_dir\nglobal_defs {\ncontrol off\n}" + configuration())
    guest.run("install -d -o daemon -m 770 /run/keepalived")
    unit.start()
    unit.systemctl("restart")
    expect("a restart keeps the directory of the pid files", guest.run("stat -c %U:%a /run/keepalived"), "daemon:770")


def expect_new_directory(guest, unit):
    unit.start()
    expect("the unit creates /run/keepalived", guest.run("stat -c %F:%a /run/keepalived"), "directory:755")


def strict_sandbox(guest, unit):
    unit.install((REPOSITORY / "packaging/systemd/strict.conf").read_text())
    expect_new_directory(guest, unit)


def read_only_system(guest, unit):
    unit.install("ProtectSystem=strict", "ReadWritePaths=-/run/keepalived", "UMask=077", config="use_pid_dir" + configuration())
    expect_new_directory(guest, unit)


def other_user(guest, unit):
    unit.install(*AS_USER_DAEMON)
    expect_new_directory(guest, unit)


def other_user_with_sudo(guest, unit):
    # Before version 255, systemd sets NoNewPrivileges for a unit that has both User and any seccomp setting.
    unit.install(*AS_USER_DAEMON, "AmbientCapabilities=CAP_SETUID CAP_SETGID",
                 config=configuration(notify_master="try-sudo", script_user="daemon"))
    unit.start()
    expect("a script can use sudo", script_status(guest), 0)


def capability_list(guest, unit):
    capabilities = {"CAP_KILL": 5, "CAP_SETGID": 6, "CAP_SETUID": 7, "CAP_NET_BIND_SERVICE": 10, "CAP_NET_ADMIN": 12, "CAP_NET_RAW": 13}
    unit.install("CapabilityBoundingSet=" + " ".join(capabilities))
    unit.start()
    mask = guest.run(f"grep CapBnd /proc/{unit.show('MainPID')}/status").split()[1]
    expect("the daemon has only the listed capabilities", int(mask, 16), sum(1 << bit for bit in capabilities.values()))
    guest.run(f"systemctl reload {unit.name} && vrrpd status")


def system_call_list(guest, unit):
    unit.install("SystemCallFilter=@system-service", config=configuration(notify_master="try-chroot"))
    unit.start()
    expect("a system call that is not listed fails", script_status(guest), 125)
    guest.run(f"systemctl reload {unit.name} && vrrpd status")


def stop_commands(guest, unit):
    # Sites copy the second command from other units. It fails if the daemon has already exited.
    unit.install("ExecStop=/usr/local/bin/drain", "ExecStop=/bin/kill -TERM $MAINPID")
    unit.start()
    unit.systemctl("stop")
    expect("a drop-in's ExecStop runs while the daemon holds the VIP", script_status(guest), 0)
    expect("the unit has not failed", unit.show("ActiveState"), "inactive")


def stop_of_control_group(guest, unit):
    config = configuration(notify_master="start-proxy") + "global_defs {\nshutdown_script /usr/local/bin/find-proxy root\n}\n"
    unit.install("KillMode=control-group", "ExecStop=", "ExecStop=/bin/true", config=config)
    unit.start()
    wait_for("the proxy runs", lambda: guest.succeeds("pgrep -x sleep"))
    unit.systemctl("stop")
    expect("the proxy runs until the daemon has stopped", script_status(guest), 0)
    expect("systemd then ends the proxy", guest.succeeds("pgrep -x sleep"), False)


def wrapper_script(guest, unit):
    unit.install("Type=simple", "ExecStart=", "ExecStart=/usr/local/bin/wrapper", "KillMode=control-group")
    unit.start()
    expect("systemd expects no watchdog pings from the wrapper", unit.show("WatchdogUSec"), "0")


def forking_with_watchdog(guest, unit):
    unit.install("Type=forking", "PIDFile=/run/keepalived.pid", "ExecStart=", f"ExecStart=/usr/sbin/{unit.name}", "WatchdogSec=10")
    unit.start()
    pid = unit.show("MainPID")

    def expect_pings(description):
        # The first ping may belong to the start or the upgrade itself.
        for _ in range(2):
            last = unit.show("WatchdogTimestampMonotonic")
            wait_for("the watchdog is reset", lambda: unit.show("WatchdogTimestampMonotonic") != last)
        expect(description, (unit.show("ActiveState"), unit.show("MainPID")), ("active", pid))

    expect_pings("the daemon pings the watchdog after its fork")
    guest.run("vrrpd upgrade")
    expect_pings("the daemon pings the watchdog after an upgrade")


def other_file(guest, unit):
    unit.install()
    guest.run("mv /etc/keepalived/keepalived.conf /run/site/ && mkdir -p /etc/sysconfig &&"
              "echo 'KEEPALIVED_OPTIONS=-f /run/site/keepalived.conf' > /etc/sysconfig/keepalived")
    if unit.kind == "deb":
        unit.systemctl("start")
        expect("the unit is skipped, like Debian's", unit.show("ActiveState"), "inactive")
    else:
        unit.start()


def oom_kill(guest, unit):
    unit.install("MemoryMax=150M", config=configuration(notify_master="exhaust-memory"))
    unit.systemctl("start")
    invocation = unit.show("InvocationID")
    wait_for("systemd reports the OOM kill", lambda: guest.succeeds(f"journalctl INVOCATION_ID={invocation} | grep 'OOM killer'"))
    expect("the master keeps running", (unit.show("ActiveState"), unit.show("InvocationID"), guest.has_vip()),
           ("active", invocation, True))


def sigkill(guest, unit):
    unit.install(config=configuration(notify_master="start-proxy"))
    unit.start()
    wait_for("the proxy runs", lambda: guest.succeeds("pgrep -x sleep"))
    proxy = guest.run("pgrep -x sleep")
    guest.run("pkill -STOP keepalived; kill -9 $(pgrep keepalived)")
    wait_for("the unit has failed", lambda: unit.show("ActiveState") == "failed")
    expect("the cleanup removes the VIP", guest.has_vip(), False)
    unit.install()
    unit.start()
    expect("the proxy survives only with the RPM's unit", guest.succeeds(f"kill {proxy}"), unit.kind == "rpm")


STEPS = {step.__name__: step for step in (
    late_interface, configuration_error, directory_owners, pid_directory_owner, strict_sandbox, read_only_system, other_user,
    other_user_with_sudo, capability_list, system_call_list, stop_commands, stop_of_control_group, wrapper_script,
    forking_with_watchdog, other_file, oom_kill, sigkill)}
# vrrpd.service has a watchdog and its own rules for restarts and stops.
KEEPALIVED_ONLY = (late_interface, stop_of_control_group, wrapper_script, sigkill)


def test(work, vrrpd):
    guest = Guest(work, 1, vrrpd)
    for kind, path in UNITS.items():
        guest.add_file(f"/units/{kind}", (REPOSITORY / path).read_text())
    guest.add_stop_drop_in()
    for name, text in SCRIPTS.items():
        guest.add_file(f"/usr/local/bin/{name}", f"#!/bin/sh\n{text}\n").chmod(0o755)
    guest.add_file("/etc/sudoers.d/site", "daemon ALL=(root) NOPASSWD: /usr/bin/true\n").chmod(0o440)
    # sudo resolves the host name.
    guest.add_file("/etc/hosts", f"127.0.0.1 localhost {guest.name}\n")
    guest.power_on()
    guest.wait_for_boot()
    guest.run("ln -sf vrrpd /usr/sbin/keepalived && modprobe -d /dev/test -a af_packet dummy")

    for kind in selected("UNITS", UNITS):
        unit = Unit(guest, kind)
        for name in selected("STEPS", STEPS):
            if kind == "vrrpd" and STEPS[name] in KEEPALIVED_ONLY:
                continue
            print(f"## {kind}: {name}", flush=True)
            STEPS[name](guest, unit)
            unit.reset()


main(test)
