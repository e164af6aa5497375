"""What happens to a pair of examples/: planned events, failures with their repairs, and hiccups."""

import contextlib
import time

from example_pair import BACKENDS
from machine import host


def reboot_backup(pair):
    pair.backup.shut_down()
    pair.backup.boot()


def reboot_master(pair):
    pair.master.shut_down()
    pair.master.boot()


def restart_daemons(pair):
    pair.backup.run("systemctl restart vrrpd")
    pair.wait_until_settled()
    pair.master.run("systemctl restart vrrpd")


def reload_service(pair):
    for node in pair.nodes:
        node.run(f"systemctl reload {pair.example.service}")


def reload_service_in_maintenance(pair):
    for node in pair.nodes:
        node.run(f"vrrpd maintenance on --all; systemctl reload {pair.example.service}; vrrpd maintenance off --all")
        pair.wait_until_settled()


def flap_link(pair):
    with pulled_cable(pair):
        time.sleep(1)


def freeze_master(pair):
    """Pauses the daemon and the service for a second, and drops the node's packets, as a VM snapshot does."""
    units = f"vrrpd {pair.example.service}"
    name = pair.master.node.name
    with host_rule(f"iifname {name} drop", f"oifname {name} drop"):
        pair.master.run(f"systemctl kill --signal STOP {units}; sleep 1; systemctl kill --signal CONT {units}")


@contextlib.contextmanager
def host_rule(incoming, outgoing=""):
    """Adds rules to the bridge, for the frames that enter and leave it."""
    host(f"""nft 'table bridge test {{
        chain incoming {{ type filter hook prerouting priority 0; {incoming}
        }}
        chain outgoing {{ type filter hook postrouting priority 0; {outgoing}
        }}
    }}'""")
    yield
    host("nft delete table bridge test")


@contextlib.contextmanager
def power_loss(pair):
    pair.master.power_off()
    yield
    pair.master.boot()


@contextlib.contextmanager
def pulled_cable(pair):
    host(f"ip link set {pair.master.node.name} down")
    yield
    host(f"ip link set {pair.master.node.name} up")


@contextlib.contextmanager
def signalled_service(pair, signal):
    service = pair.example.service
    pair.master.run(f"systemctl kill --signal {signal} {service}")
    yield
    # The restart of vrrpd saves the 30 s in which the node is recovering.
    pair.master.run(f"systemctl kill --signal CONT {service} || true; systemctl reset-failed")
    pair.master.run(f"systemctl restart {service}; systemctl restart vrrpd")


def service_crash(pair):
    return signalled_service(pair, "KILL")


def service_hang(pair):
    return signalled_service(pair, "STOP")


@contextlib.contextmanager
def firewall_drops_clients(pair):
    pair.master.run("""nft 'table inet site { chain input { type filter hook input priority -10
        iifname eth0 meta l4proto { tcp, udp } th dport { 53, 80, 5432, 6379 } drop; }; }'""")
    yield
    pair.master.run("nft delete table inet site")
    switch_back(pair)


@contextlib.contextmanager
def master_loses_backends(pair):
    with host_rule(f"iifname {pair.master.node.name} ip daddr {{ {', '.join(BACKENDS)} }} drop"):
        yield
    pair.master.run(f"systemctl restart {pair.example.service}")
    switch_back(pair)


def switch_back(pair):
    # The restart saves the 30 s in which a node is recovering. It remains unserving.
    pair.master.run("systemctl restart vrrpd")
    pair.master.wait("verified")
    pair.master.run(f"vrrpd switchover --back {pair.example.instance}")
