"""The procedures of docs/emergencies.md. Each function takes the tutorial's pair."""

import socket
import time

from machine import VIP, expect
from manual import Section


def section(heading):
    return Section("emergencies.md", heading)


def split_brain(pair):
    steps = section("Both nodes have the VIP")
    for host in pair.hosts:
        host.run("nft 'table inet cut { chain in { type filter hook input priority -10; ip protocol vrrp drop; }; }'")
    pair.lb2.wait("master")
    pair.wait_until_answered_by(pair.lb2)

    pair.lb2.run(steps.quoted("vrrpd maintenance on --all --force --release"))
    pair.lb1.run(steps.quoted("vrrpd announce --all"))
    pair.wait_until_answered_by(pair.lb1)
    for host in pair.hosts:
        host.run("nft delete table inet cut")
    pair.expect_no_move(lambda: pair.lb2.run(steps.quoted("vrrpd maintenance off --all")))


def broken_check(pair):
    steps = section("A health check gives false alarms")
    for host in pair.hosts:
        host.add_above_instance("vrrp_script broken {\nscript /usr/bin/false\n}\n")
        host.add_to_instance("track_script {\nbroken\n}")
        host.run("vrrpd reload --force")
        host.wait("fault")
    why = section("A node is in FAULT").quoted("vrrpd why")
    expect("`why` names the check", "broken" in pair.lb1.run(why), True)

    pair.lb1.replace(steps.quoted("track_script") + " {\nbroken\n}\n", "")
    pair.lb1.run(steps.quoted("vrrpd reload"))
    pair.wait_until_answered_by(pair.lb1)


def broken_probe(pair):
    steps = section("A health check gives false alarms")
    pair.lb1.replace("127.0.0.1:8008/health", "127.0.0.1:9/health")
    pair.lb1.run("vrrpd reload --force")
    pair.wait_until_answered_by(pair.lb2)

    for host in pair.hosts:
        host.delete_lines(steps.quoted("probe"))
        host.run(steps.quoted("vrrpd reload"))
    pair.wait_until_served_by(pair.lb1)


def rejected_reload(pair):
    reload = section("A reload is rejected").quoted("vrrpd reload")

    def commands():
        pair.lb1.replace("priority 250", "priorty 250")
        pair.lb1.attempt(reload)
        pair.lb1.replace("priorty 250", "priority 250")
        pair.lb1.run(reload)

    pair.expect_no_move(commands)


def dead_daemon(pair):
    steps = section("The daemon is dead or hangs")
    pair.lb1.run("kill -STOP $(cat /run/keepalived.pid)")
    pair.lb1.run(steps.quoted("systemctl kill --signal KILL vrrpd") + "; systemctl stop vrrpd")
    pair.wait_until_answered_by(pair.lb2)

    pair.lb1.run(steps.quoted("vrrpd --clean-up"))
    expect("lb1 has no VIP", pair.lb1.run(f"ip -o address show to {VIP}"), "")
    pair.lb1.run("systemctl start vrrpd")
    pair.wait_until_served_by(pair.lb1)


def forcing_the_vip_off(pair):
    steps = section("Forcing the VIP off this node")
    pair.lb2.run("systemctl stop haproxy")
    pair.lb2.wait_for_status("dead")
    pair.lb1.attempt(steps.quoted("vrrpd maintenance on --all"))

    pair.lb1.run(steps.quoted("vrrpd maintenance on --all --force --release"))
    pair.lb2.wait("master")
    pair.lb1.run(steps.quoted("vrrpd maintenance off --all"))
    pair.wait_until_answered_by(pair.lb1)


def keeping_a_returning_node_off(pair):
    steps = section("Keeping a returning node from taking the VIP")
    pair.lb1.run("systemctl stop vrrpd")
    pair.lb2.wait("master")

    def commands():
        pair.lb2.replace("priority 240", steps.quoted("priority 251"))
        pair.lb2.run(steps.quoted("vrrpd reload"))
        pair.lb1.run("systemctl start vrrpd")
        pair.wait_until_served_by(pair.lb2)

    expect("only lb2 has answered", pair.expect_no_failure(commands), {"lb2"})


def ending_a_drain(pair):
    steps = section("Ending a drain now")
    with socket.create_connection((VIP, 80), timeout=5) as client:
        client.sendall(b"GET /download HTTP/1.0\r\n\r\n")
        client.recv(1)
        pair.lb1.run("vrrpd switchover web")
        pair.lb1.wait_for_status("draining")
        expect("the backup has the VIP on lo", VIP in pair.lb1.run("ip address show dev lo"), True)

        pair.lb1.run(steps.quoted("vrrpd maintenance on --all --release"))
        expect("no connection remains", pair.lb1.run(f"ss -Htn state established src {VIP}"), "")
    pair.expect_no_failure(lambda: pair.lb1.run(steps.quoted("vrrpd maintenance off --all")))


def stopping_automatic_moves(pair):
    steps = section("Stopping automatic moves")
    for host in pair.hosts:
        host.run(steps.quoted("vrrpd maintenance pause --all --for 1h"))
        expect(f"{host.name} warns of the pause", host.problems(), ["moves_paused"])

    pair.lb1.run("systemctl stop haproxy")
    pair.lb2.wait_for_status("the client probe from lb2 fails")
    # The master would give way within a second of that report.
    time.sleep(2)
    pair.lb1.run("vrrpd wait web master --timeout 0")

    # The failing master need not recover first.
    for host in pair.lb1, pair.lb2:
        host.run(steps.quoted("vrrpd maintenance off --all"))
    pair.wait_until_answered_by(pair.lb2)

    for host in pair.hosts:
        host.run(steps.quoted("vrrpd maintenance pause --all --for 1h"))
    pair.lb2.run("systemctl stop vrrpd")
    pair.lb1.wait("master")
    pair.lb2.run("systemctl start vrrpd")
    pair.wait_until_answered_by(pair.lb2)
    for host in pair.hosts:
        expect(f"the move has ended the pause on {host.name}", "moves_paused" in host.problems(), False)


def refused_end_of_maintenance(pair):
    steps = section("maintenance off is refused")
    pair.lb2.run("vrrpd maintenance on --all; systemctl stop haproxy")
    pair.lb2.wait_for_status("FAILING")
    expect("the refusal names the cause", "web/probe" in pair.lb2.attempt("vrrpd maintenance off --all"), True)
    pair.lb2.run(steps.quoted("vrrpd maintenance off --all --force"))
    expect("lb2 is out of maintenance", "maintenance" in pair.lb2.problems(), False)


def switchover_hold(pair):
    steps = section("The status shows switchover_hold")
    pair.lb1.run("ufw delete allow 80/tcp")
    pair.wait_until_answered_by(pair.lb2)
    pair.lb1.wait_for_status("switchover_hold")
    expect("`why` shows the reason", "client probe from lb2" in pair.lb1.run(steps.quoted("vrrpd why")), True)

    pair.lb1.run("ufw allow 80/tcp")
    pair.lb1.wait("verified")
    pair.expect_no_failure(lambda: pair.lb1.run(steps.quoted("vrrpd switchover --back web")))
    pair.wait_until_served_by(pair.lb1)
