"""Boots the real systemd on a node, as a container manager does.

Unlike a user-mode Linux guest, a node has nftables for IPv4 and IPv6, and runs at the host's speed.
"""

import contextlib
import shlex
import uuid

from machine import REPOSITORY, TIMEOUT

# Runs as process 1 of new PID and mount namespaces. The read-only /proc/sys and the dropped capabilities keep systemd
# from changing the host's kernel. Without a mounted cgroup2, systemd would use the cgroup v1 hierarchies of the host.
BOOT = """
echo $$ > /sys/fs/cgroup/$1/cgroup.procs
umount /sys/fs/cgroup
mount --bind /proc/sys/net /proc/sys/net
mount --rbind -o ro /proc/sys /proc/sys
mount -t tmpfs -o mode=755 tmpfs /run
cat /proc/sys/kernel/random/uuid > /run/boot_id
mount --bind /run/boot_id /proc/sys/kernel/random/boot_id
mount --mkdir --bind /var/log /run/log  # The journal then outlives the shutdown.
exec unshare --cgroup sh -ec '
    mount -t cgroup2 cgroup2 /sys/fs/cgroup
    export container=test
    exec setpriv --bounding-set=-audit_control,-sys_boot,-sys_module,-sys_rawio,-sys_time,-syslog \\
        /lib/systemd/systemd --unit=test.target'
"""
TARGET = """[Unit]
Requires=basic.target systemd-journald.service systemd-journald-dev-log.socket
Wants=multi-user.target
After=basic.target systemd-journald.service systemd-journald-dev-log.socket multi-user.target
"""
# The prefix for a command that needs the /run of the booted system.
ENTER = "nsenter --target $(pgrep --oldest --exact systemd) --mount --pid"
SYSTEMCTL = f"{ENTER} systemctl"


def systemctl(node, arguments):
    node.run(f"{SYSTEMCTL} {arguments}")


def disable_all_units(node):
    node.run("rm -rf /etc/systemd/system/*.wants /lib/systemd/system/*.wants")


def booted(node):
    """Boots with the packaged vrrpd.service installed, and with none of the root's enabled services."""
    node.copy(REPOSITORY / "packaging/systemd/vrrpd.service", "/etc/systemd/system/vrrpd.service")
    disable_all_units(node)
    return running_systemd(node)


@contextlib.contextmanager
def running_systemd(node):
    """Boots, which starts the enabled units. The end of the context cuts the power."""
    node.write("/etc/systemd/system/test.target", TARGET)
    node.write("/boot.sh", BOOT)
    # The network namespace outlives a shutdown, unlike the rules of a real machine.
    node.run("nft flush ruleset")

    cgroup = f"vrrpd-test-{uuid.uuid4().hex}"
    node.run(f"mount -o remount,bind,rw /sys/fs/cgroup; mkdir /sys/fs/cgroup/{cgroup}")
    try:
        node.start("systemd", f"unshare --pid --fork --kill-child --mount-proc sh -e /boot.sh {cgroup}")
        node.wait_for(f"{SYSTEMCTL} is-active test.target")
        yield
    finally:
        node.call("pkill -KILL --parent $(cat /run/test-systemd.pid)")
        node.daemons.pop("systemd").wait(TIMEOUT)
        # The cgroups belong to the host, so they would outlive the node.
        node.run(f"find /sys/fs/cgroup/{cgroup} -type d -delete")
        (node.directory / "journal.log").write_text(node.run("journalctl --output short-precise"))


class Machine:
    """A node that can be rebooted. It is powered off when the context ends."""

    def __init__(self, node):
        self.node = node
        self.power = contextlib.ExitStack()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.power_off()

    def run(self, command):
        return self.node.run(f"{ENTER} sh -ec {shlex.quote(command)}")

    def boot(self):
        self.node.run(f"ip link set eth0 up; ip address add {self.node.ipv4} dev eth0")
        self.node.run(f"ip address add {self.node.ipv6} dev eth0 nodad")
        # A real boot takes longer than the duplicate address detection of the link-local address.
        self.node.wait_for("ip -6 address show dev eth0 scope link -tentative | grep inet6")
        self.power.enter_context(running_systemd(self.node))

    def power_off(self):
        # The network namespace outlives a shutdown, and its sockets must not go on sending.
        self.node.run("ip link set eth0 down; ip address flush dev eth0")
        self.power.close()

    def has_shut_down(self):
        return self.node.daemons["systemd"].poll() is not None

    def shut_down(self):
        """Does what `systemctl reboot` does, but with a signal.

        The shutdown stops all processes for a moment. An `nsenter` that waits for one of them would stay stopped.
        """
        self.node.run("pkill --signal RTMIN+5 --oldest --exact systemd")
        self.node.daemons["systemd"].wait(TIMEOUT)
        self.power_off()
