"""Boots the real systemd on a node, as a container manager does.

Unlike a user-mode Linux guest, a node has nftables for IPv4 and IPv6, and runs at the host's speed.
"""

import contextlib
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
mount --mkdir --bind /var/log /run/log  # The journal then outlives the shutdown.
exec unshare --cgroup sh -ec '
    mount -t cgroup2 cgroup2 /sys/fs/cgroup
    export container=test
    exec setpriv --bounding-set=-audit_control,-sys_boot,-sys_module,-sys_rawio,-sys_time,-syslog \\
        /lib/systemd/systemd --unit=test.target'
"""
TARGET = """[Unit]
Requires=basic.target systemd-journald.service systemd-journald-dev-log.socket
After=basic.target systemd-journald.service systemd-journald-dev-log.socket
"""
# The prefix for a command that needs the /run of the booted system.
ENTER = "nsenter --target $(pgrep --oldest --exact systemd) --mount --pid"
SYSTEMCTL = f"{ENTER} systemctl"


def systemctl(node, arguments):
    node.run(f"{SYSTEMCTL} {arguments}")


@contextlib.contextmanager
def booted(node):
    """Boots with the packaged vrrpd.service installed, and with none of the root's enabled services."""
    node.copy(REPOSITORY / "packaging/systemd/vrrpd.service", "/etc/systemd/system/vrrpd.service")
    node.write("/etc/systemd/system/test.target", TARGET)
    node.write("/boot.sh", BOOT)
    node.run("rm -rf /etc/systemd/system/*.wants /lib/systemd/system/*.wants")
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
