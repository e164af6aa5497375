"""A pair under the programs that manage a real host's network. Run it through run.sh.

In each scenario exactly one node has the VIPs, routine administration does not move them, and a failover works afterwards.
The commands for firewalld and Podman are read from the manual. The scenarios of the other files boot the real systemd.
"""

import os
import re
from functools import partial

from haproxy_pair import haproxy_pair
from machine import VIP, expect, host, main, wait_for
from manual import from_manual
from node import Node
from pair import PORT, VIPS, Pair, configuration, responder, start_daemon
from patching import patching
from reboot import reboot
from runner import run_scenarios, select_scenarios
from tutorial import tutorial


def add_addresses(node):
    node.run(f"ip link set eth0 up; ip address add {node.ipv4} dev eth0; ip address add {node.ipv6} dev eth0")


def start_dbus(node):
    node.start("dbus", "dbus-daemon --system --nofork")
    node.wait_for("test -S /run/dbus/system_bus_socket")


def start_networkd(node):
    node.start("networkd", "/lib/systemd/systemd-networkd")
    node.wait_for(f"busctl status org.freedesktop.network1; ip address | grep -F {node.ipv4}")


def restart_networkd(node):
    node.stop("networkd")
    start_networkd(node)


def networkd_pair(nodes, settings=""):
    for node in nodes:
        node.write("/etc/systemd/network/lan.network",
                   f"[Match]\nName=eth0\n[Network]\nAddress={node.ipv4}\nAddress={node.ipv6}\n{settings}\n")
        start_dbus(node)
        start_networkd(node)
    return Pair(nodes)


def networkd_restart(nodes):
    pair = networkd_pair(nodes)
    pair.survives("systemd-networkd restarts", restart_networkd)
    pair.fails_over()


def networkd_reconfigure(nodes):
    pair = networkd_pair(nodes)
    pair.survives_command("networkctl reconfigure eth0")
    pair.fails_over()


def networkd_keep_configuration(nodes):
    pair = networkd_pair(nodes, "KeepConfiguration=yes")
    pair.survives("systemd-networkd restarts", restart_networkd)
    pair.survives_command("networkctl reconfigure eth0")
    expect("the VIPs were never removed", re.findall(r"Deleted.*[.:]100/.*", pair.master.log("kernel")), [])
    pair.fails_over()


def network_manager_pair(nodes):
    for node in nodes:
        node.write("/etc/NetworkManager/NetworkManager.conf",
                   "[main]\nplugins=keyfile\nauth-polkit=false\nno-auto-default=*\ndns=none\n")
        start_dbus(node)
        node.start("NetworkManager", "NetworkManager --debug")
        node.wait_for("nmcli general")
        node.run(f"nmcli connection add con-name lan type ethernet ifname eth0 ip4 {node.ipv4} ip6 {node.ipv6}")
        node.wait_for("nmcli -g GENERAL.STATE connection show lan | grep -x activated")
    return Pair(nodes)


def network_manager_reapply(nodes):
    pair = network_manager_pair(nodes)
    pair.survives_command("nmcli device reapply eth0")
    pair.fails_over()


def network_manager_connection_up(nodes):
    pair = network_manager_pair(nodes)
    pair.survives_command("nmcli connection up lan")
    pair.fails_over()


def network_manager_reconnect(nodes):
    pair = network_manager_pair(nodes)
    pair.master.run("nmcli device disconnect eth0; sleep 2; nmcli device connect eth0")
    pair.master.wait_for("nmcli -g GENERAL.CONNECTION device show eth0 | grep -x lan")
    pair.master, pair.backup = pair.backup, pair.master
    pair.wait_for_master("the master's device is disconnected")


def start_firewalld(node):
    add_addresses(node)
    start_dbus(node)
    node.start("firewalld", "firewalld --nofork --nopid --log-target console")
    node.wait_for("firewall-cmd --state")


def firewalld(nodes):
    for node in nodes:
        start_firewalld(node)
        node.run(f"firewall-cmd --permanent --add-port={PORT}/tcp")
        node.run(from_manual("guides/failover.md", r"((^firewall-cmd .*\n)+)"))
    pair = Pair(nodes)
    pair.survives_command("firewall-cmd --reload")
    pair.fails_over()
    # The negative control: without the manual's rule, the firewall must cause split brain.
    pair.backup.run("firewall-cmd --remove-protocol=vrrp")
    start_daemon(pair.backup)
    pair.backup.wait_for(f"ip address | grep -F {VIP}/")


def firewalld_vmac(nodes):
    """Follows the advice of `vrrpd doctor` for VMACs whose parent is not in the default zone."""
    node = nodes[0]
    start_firewalld(node)
    for option in "--change-interface=eth0", "--add-protocol=vrrp", f"--add-port={PORT}/tcp":
        node.run(f"firewall-cmd --permanent --zone=internal {option}")
    node.run("firewall-cmd --reload")
    node.write("/etc/keepalived/keepalived.conf", configuration(100, "use_vmac"))
    node.start("server", f"busybox nc -ll -p {PORT} -e echo {node.name}")
    start_daemon(node)
    node.wait_for("vrrpd wait ipv4 master; vrrpd wait ipv6 master")
    host("ip neighbour flush dev lan")
    expect("firewalld blocks the VIPs", [responder(vip) for vip in VIPS], [None, None])

    report = node.call("vrrpd doctor").stdout
    for command in re.findall("try: (.*--change-interface.*)", report):
        node.run(f"{command}; {command} --permanent")
    for setting, file in re.findall(r"set (IPv6_rpfilter=\w+) in (\S+),", report):
        node.run(f"sed -i 's/^IPv6_rpfilter=.*/{setting}/' {file}")
    node.run("firewall-cmd --reload")
    wait_for("the client reaches the VIPs", lambda: all(responder(vip) == node.name for vip in VIPS))
    expect("the doctor finds nothing more", node.call("vrrpd doctor").returncode, 0)


def start_container(node):
    """Runs the manual's command. Without IMAGE, the node's /usr replaces the image, so the binary need not be static."""
    command, image = from_manual("guides/containers-and-clouds.md", r"^ *# (podman run .*)$").rsplit(maxsplit=1)
    if archive := os.environ.get("IMAGE"):
        node.copy(archive, "/image.tar")
        node.run("podman load -i /image.tar")
    else:
        image = "-v /usr:/usr:ro --rootfs /image /usr/sbin/vrrpd -n -l -G"
    node.run(f"{command} --ulimit host --cgroups disabled --pull never {image}")
    node.start("vrrpd", "podman logs --follow vrrpd")


def podman(nodes, options=""):
    for node in nodes:
        add_addresses(node)
        node.write("/etc/containers/containers.conf", '[engine]\ncgroup_manager="cgroupfs"\nevents_logger="file"\n')
        node.write("/etc/containers/storage.conf",
                   '[storage]\ndriver="vfs"\nrunroot="/run/containers/storage"\ngraphroot="/var/lib/containers/storage"\n')
        node.run("useradd --system vrrpd")
        node.run("mkdir -p /image/usr /image/run /image/tmp; cp -a /etc /bin /sbin /lib* /image")
    pair = Pair(nodes, options, start_container)
    pair.keeps_master("the configuration is reloaded", lambda: pair.master.run("podman kill --signal HUP vrrpd"))
    pair.keeps_master("the backup's container restarts", lambda: pair.backup.run("podman restart vrrpd"))
    pair.fails_over(stop=lambda node: node.run("podman stop vrrpd"))


def podman_vmac(nodes):
    podman(nodes, "use_vmac")


SCENARIOS = [networkd_restart, networkd_reconfigure, networkd_keep_configuration, network_manager_reapply,
             network_manager_connection_up, network_manager_reconnect, firewalld, firewalld_vmac, podman, podman_vmac,
             reboot, patching, haproxy_pair, tutorial]


def test(work, vrrpd):
    selected = select_scenarios(SCENARIOS)
    host("ip address add 2001:db8::fe/64 dev lan nodad")
    run_scenarios(selected, work, partial(Node, vrrpd=vrrpd), node_count=2)


if __name__ == "__main__":
    main(test)
