"""The scenario that runs the files of examples/haproxy-pair, with clients and the shipped alert rules.

The first node has the nftables rules, and the second those for firewalld. tutorial.py runs those for ufw.
"""

import time
from functools import partial

from balancer import Balancer
from http_load import BACKEND, backend, connect, get, requests_during
from machine import HOST, REPOSITORY, VIP, Failure, expect, host, wait_for
from prometheus import critical_alerts_pending_for, fired_alerts, prometheus, wait_until_scraped
from reboot import request

EXAMPLE = REPOSITORY / "examples/haproxy-pair"
CONFIGURATION = "/etc/keepalived/keepalived.conf"
SECOND_VIP = "192.0.2.101"
NO_FAILURES = {"short": 0, "downloads": 0, "keep_alive": 0}
CLOSED_FIREWALL = """
table inet filter {
    chain input {
        type filter hook input priority filter; policy drop;
        ct state invalid drop
        ct state established,related accept
        iif lo accept
    }
}
include "/etc/nftables-haproxy-pair.nft"
"""


def example(name, replacements):
    """Returns a file of the example with the changes that a user would make."""
    text = (EXAMPLE / name).read_text()
    for old, new in replacements.items():
        if old not in text:
            raise Failure(f"{name} lacks `{old}`")
        text = text.replace(old, new)
    return text


def create_balancer(node, firewall):
    balancer = Balancer(node, startup=f"{firewall}; systemctl start haproxy vrrpd")
    server = f"{BACKEND[0]}:{BACKEND[1]}"
    node.write(CONFIGURATION, example("keepalived.conf", {"@lb1 ": "@node1 ", "@^lb1 ": "@^node1 "}))
    servers = {"192.0.2.11:8080": server, "192.0.2.12:8080": server}
    node.write("/etc/haproxy/haproxy.cfg", example("haproxy.cfg", servers))
    node.copy(EXAMPLE / "vrrpd.service.d/after-haproxy.conf", "/etc/systemd/system/vrrpd.service.d/after-haproxy.conf")
    return balancer


def with_nftables(node):
    node.write("/etc/nftables.conf", CLOSED_FIREWALL)
    node.write("/etc/nftables-haproxy-pair.nft", example("nftables.nft", {"192.0.2.2 }": f"192.0.2.2, {HOST} }}"}))
    return create_balancer(node, firewall="nft -f /etc/nftables.conf")


def with_firewalld(node):
    node.write("/root/firewalld.sh", example("firewalld.sh", {'192.0.2.2"': f'192.0.2.2 {HOST}"'}))
    # The node's /dev lacks what PrivateDevices needs, here and in polkit, which root can do without.
    node.run("rm -f /usr/share/dbus-1/system-services/org.freedesktop.PolicyKit1.service")
    node.run("sed -i /^PrivateDevices=/d /usr/lib/systemd/system/firewalld.service")
    return create_balancer(node, firewall="systemctl start dbus firewalld")


def wait_until_settled(master, backup):
    master.run("vrrpd wait web master")
    backup.wait_until_drained_backup()
    for balancer in master, backup:
        balancer.run("vrrpd wait web verified")
        balancer.wait_until_healthy()
    # The keep-alive client notices a reset only with its next request.
    time.sleep(1)


def reload_count(balancer):
    return balancer.run("journalctl --output cat --unit haproxy").count(": Reloading HAProxy")


def start_pair(master, backup):
    master.boot()
    # A node whose firewall is still closed would become a second master.
    startup, backup.startup = backup.startup, "systemctl start dbus firewalld"
    backup.boot()
    backup.run("sh /root/firewalld.sh")
    backup.startup = startup
    backup.run(startup)

    wait_until_settled(master, backup)
    for balancer in master, backup:
        expect("`vrrpd -t` prints nothing", balancer.run("vrrpd -t"), "")
        balancer.run("vrrpd nodes")
        expect("the first start does not reload HAProxy", reload_count(balancer), 0)
    wait_until_scraped(2)


def patch_both(master, backup):
    backup.patch()
    master.patch()
    expect("the master's drain has reloaded HAProxy once", reload_count(master), 1)


def reboot_master(master, _):
    with connect(VIP) as idle:
        expect("a connection is idle when the reboot begins", get(idle, "/") is not None, True)
        master.shut_down()
    last_drain = master.node.run("journalctl --output cat --unit vrrpd | grep 'the drain has ended' | tail -n 1")
    expect("the reboot waits for the requests, and not for the time limit", "no connection is left" in last_drain, True)
    master.boot()


def restart_both(master, backup):
    backup.run("systemctl restart vrrpd")
    wait_until_settled(master, backup)
    master.run("systemctl restart vrrpd")


def upgrade_both(master, backup):
    for balancer in backup, master:
        balancer.run("install /usr/sbin/vrrpd /usr/sbin/vrrpd.new; mv /usr/sbin/vrrpd.new /usr/sbin/vrrpd")
        expect("the daemon runs the new binary", "Now running vrrpd" in balancer.run("vrrpd upgrade"), True)


def add_vip(master, backup):
    for balancer in backup, master:
        balancer.run(f"sed -i '/virtual_ipaddress/a {SECOND_VIP}/24' {CONFIGURATION}; vrrpd reload")
    wait_for("the new VIP answers", lambda: request(SECOND_VIP).responder is not None)


def run_event(event, master, backup):
    event(master, backup)
    wait_until_settled(master, backup)


def crash(master, backup):
    master.run("systemctl kill --signal KILL vrrpd")
    wait_for("systemd has restarted vrrpd", lambda: master.run("systemctl show -P NRestarts vrrpd") == "1\n")
    wait_until_settled(master, backup)
    expect("the VIP answers after a crash of the daemon", request().responder, "backend")

    master.power_off()
    backup.run("vrrpd wait web master")
    wait_for("the backup answers on both VIPs", lambda: all(request(vip).responder for vip in (VIP, SECOND_VIP)))
    wait_for("the rules report the lost node", lambda: "VrrpDaemonAway" in fired_alerts())
    master.boot()
    wait_until_settled(master, backup)


def haproxy_pair(nodes):
    host("ip neighbour flush dev lan")
    targets = [node.ipv4.replace("/24", ":9165") for node in nodes]
    with backend(), prometheus(targets), with_nftables(nodes[0]) as master, with_firewalld(nodes[1]) as backup:
        start_pair(master, backup)

        for event in patch_both, reboot_master, restart_both, upgrade_both, add_vip:
            results = requests_during(partial(run_event, event, master, backup), VIP)
            expect(f"in {event.__name__}, no request fails ({results})", results.failures(), NO_FAILURES)
        expect("no planned event fires an alert", fired_alerts(), [])
        # The scrapes of the two nodes are not simultaneous, so a move can make an alert pending for a moment.
        expect("no critical alert stays pending", critical_alerts_pending_for(seconds=5), [])

        crash(master, backup)
        expect("a crash of one node fires no critical alert", fired_alerts("critical"), [])
