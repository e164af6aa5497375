"""The scenario in which systemd shuts the master down for a reboot, while a client sends HTTP requests to HAProxy."""

import socket
import struct
from dataclasses import dataclass

from load import CONNECTION_TIMEOUT, repeat_during
from machine import TIMEOUT, VIP, expect, host, wait_for
from systemd_node import booted, systemctl

# With or without `fast_handover`, a connection fails if it is open at the instant when HAProxy exits or the VIP moves.
# The connections are much shorter than their interval, so each of these two events hits at most one.
CHANCE_FAILURES = 2
# The field tcpi_total_retrans of struct tcp_info.
TOTAL_RETRANSMISSIONS = struct.Struct("100xI")

CONFIGURATION = """
global_defs {{
    {keyword}
}}
vrrp_instance web {{
    interface eth0
    virtual_router_id 51
    priority {priority}
    virtual_ipaddress {{
        {vip}/24
    }}
}}
"""

HAPROXY_CONFIGURATION = """
global
    maxconn 1000
frontend web
    mode http
    bind :80
    timeout client 10s
    http-request return status 200 content-type text/plain string {name}
"""


@dataclass
class Connection:
    # The name of the node that responded, or None if the connection failed.
    responder: str | None
    is_delayed: bool = False


@dataclass
class Counts:
    failed: int
    delayed: int


def request(vip=VIP, path="/"):
    try:
        with socket.create_connection((vip, 80), CONNECTION_TIMEOUT) as client:
            client.sendall(f"GET {path} HTTP/1.0\r\n\r\n".encode())
            head, _, body = client.makefile("rb").read().partition(b"\r\n\r\n")
            tcp_info = client.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, TOTAL_RETRANSMISSIONS.size)
    except OSError:
        return Connection(responder=None)
    if b" 200 " not in head.partition(b"\r\n")[0]:
        return Connection(responder=None)
    (retransmissions,) = TOTAL_RETRANSMISSIONS.unpack(tcp_info)
    return Connection(responder=body.decode() or None, is_delayed=retransmissions > 0)


def connections_during(action, vip=VIP):
    """Opens connections at a steady rate, also while earlier ones wait, until `action` returns."""
    return repeat_during(action, {vip: lambda: request(vip)})[vip]


def wait_for_responder(node):
    wait_for(f"{node.name} responds at the VIP", lambda: request().responder == node.name)


def configure(node, priority, keyword, drop_in):
    node.write("/etc/keepalived/keepalived.conf", CONFIGURATION.format(keyword=keyword, priority=priority, vip=VIP))
    node.write("/etc/haproxy/haproxy.cfg", HAPROXY_CONFIGURATION.format(name=node.name))
    node.run("mkdir -p /etc/systemd/system/vrrpd.service.d")
    node.write("/etc/systemd/system/vrrpd.service.d/haproxy.conf", drop_in)


def shut_down(master, backup):
    systemctl(master, "reboot")
    master.daemons["systemd"].wait(TIMEOUT)
    wait_for_responder(backup)


def measure(description, nodes, keyword="", drop_in=""):
    """Boots both nodes, and counts the connections that the master's reboot affects."""
    master, backup = nodes
    configure(master, 150, keyword, drop_in)
    configure(backup, 100, keyword, drop_in)
    host("ip neighbour flush dev lan")

    with booted(master), booted(backup):
        systemctl(master, "start haproxy vrrpd")
        wait_for_responder(master)
        systemctl(backup, "start haproxy vrrpd")
        expect(f"{description}, {master.name} responds before its reboot", request().responder, master.name)
        connections = connections_during(lambda: shut_down(master, backup))

    counts = Counts(failed=sum(connection.responder is None for connection in connections),
                    delayed=sum(connection.is_delayed for connection in connections))
    print(f"{description}: of {len(connections)} connections, {counts.failed} failed and {counts.delayed} were delayed",
          flush=True)
    return counts


def reboot(nodes):
    for node in nodes:
        node.run(f"ip link set eth0 up; ip address add {node.ipv4} dev eth0")

    plain = measure("without fast_handover", nodes)
    fast = measure("with fast_handover", nodes, keyword="@vrrpd fast_handover")
    ordered = measure("with fast_handover and the drop-in", nodes, keyword="@vrrpd fast_handover",
                      drop_in="[Unit]\nAfter=haproxy.service\n")

    # Otherwise the next comparison would prove nothing.
    expect("without the drop-in, HAProxy stops before the VIP moves",
           fast.failed + fast.delayed > CHANCE_FAILURES, True)
    expect("fast_handover fails no more connections", fast.failed <= plain.failed + CHANCE_FAILURES, True)
    # HAProxy exits after the VIP has moved, which leaves one of the two events.
    expect("with the drop-in, no connection is affected unless it is open when the VIP moves",
           ordered.failed + ordered.delayed <= 1, True)
