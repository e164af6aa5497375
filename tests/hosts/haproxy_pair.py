"""The scenario that runs examples/haproxy-pair with firewalld and the shipped alert rules. pairs.py has the others."""

from example_pair import CONFIGURATION, HAPROXY, running_pair
from http_load import connect, get
from machine import VIP, expect, wait_for
from pair_events import restart_daemons
from prometheus import critical_alerts_pending_for, fired_alerts, prometheus, wait_until_scraped
from reboot import request

SECOND_VIP = "192.0.2.101"


def patch_both(pair):
    pair.backup.patch()
    pair.master.patch()


def reboot_with_idle_connection(pair):
    master = pair.master
    with connect(VIP) as idle:
        expect("a connection is idle when the reboot begins", get(idle, "/") is not None, True)
        master.shut_down()
    last_drain = master.node.run("journalctl --output cat --unit vrrpd | grep 'the drain has ended' | tail -n 1")
    expect("the reboot waits for the requests, and not for the time limit", "no connection is left" in last_drain, True)
    master.boot()


def upgrade_both(pair):
    for node in pair.backup, pair.master:
        node.run("install /usr/sbin/vrrpd /usr/sbin/vrrpd.new; mv /usr/sbin/vrrpd.new /usr/sbin/vrrpd")
        expect("the daemon runs the new binary", "Now running vrrpd" in node.run("vrrpd upgrade"), True)


def add_vip(pair):
    for node in pair.backup, pair.master:
        node.run(f"sed -i '/virtual_ipaddress {{/a {SECOND_VIP}/24' {CONFIGURATION}; vrrpd reload")
    wait_for("the new VIP answers", lambda: request(SECOND_VIP).responder is not None)


def crash(pair):
    master = pair.master
    master.run("systemctl kill --signal KILL vrrpd")
    wait_for("systemd has restarted vrrpd", lambda: master.run("systemctl show -P NRestarts vrrpd") == "1\n")
    pair.wait_until_settled()
    expect("the VIP answers after a crash of the daemon", request().responder, "backend")

    master.power_off()
    pair.backup.wait("master")
    wait_for("the backup answers on both VIPs", lambda: all(request(vip).responder for vip in (VIP, SECOND_VIP)))
    wait_for("the rules report the lost node", lambda: "VrrpDaemonAway" in fired_alerts())
    master.boot()
    pair.wait_until_settled()


def haproxy_pair(nodes):
    targets = [node.ipv4.replace("/24", ":9165") for node in nodes]
    firewalls = ("nftables", "firewalld")
    with running_pair(HAPROXY, nodes, firewalls, has_metrics=True) as pair, prometheus(targets):
        wait_until_scraped(2)
        for event in patch_both, reboot_with_idle_connection, restart_daemons, upgrade_both, add_vip:
            pair.expect_no_failure(event)
        expect("no planned event fires an alert", fired_alerts(), [])
        # The scrapes of the two nodes are not simultaneous, so a move can make an alert pending for a moment.
        expect("no critical alert stays pending", critical_alerts_pending_for(seconds=5), [])

        crash(pair)
        expect("a crash of one node fires no critical alert", fired_alerts("critical"), [])
