"""The scenario in which both nodes of an HAProxy pair are rebooted by the procedure in docs/guides/maintenance.md.

The configuration lines and the maintenance commands are read from the manual. HAProxy balances over an application
on each node, so the new master also connects to the draining one.
"""

import contextlib
import json
import textwrap
import time
from dataclasses import dataclass, replace

from http_load import BACKEND, DOWNLOAD_TIME, requests_during
from machine import TIMEOUT, VIP, expect, host, wait_for
from manual import from_manual
from pair import VIP6
from reboot import request
from systemd_node import ENTER, booted, systemctl

GUIDE = "guides/maintenance.md"
# In seconds. A control that waits for the time limit uses this one, which is still long enough for a download.
SHORT_DRAIN = 2 * DOWNLOAD_TIME

# The tutorial's pair, to which the guide refers.
CONFIGURATION = """
global_defs {{
    fast_handover
    metrics {address}:9165
    nodes 192.0.2.1:9165 192.0.2.2:9165
    {preparation.keyword}
}}
vrrp_script haproxy {{
    probe http://127.0.0.1/health
    interval 2
    fall 2
}}
vrrp_instance web {{
    interface eth0
    virtual_router_id 51
    priority {priority}
    client_probe http://{family.url_host}/health
    virtual_ipaddress {{
        {family.vip_lines}
    }}
    track_script {{
        haproxy
    }}
    {preparation.notify_script}
}}
"""

HAPROXY_CONFIGURATION = """
global
    maxconn 1000
defaults
    mode http
    timeout connect 5s
    timeout client 50s
    timeout server 50s
    {preparation.haproxy_option}
frontend web
    bind :::80 v4v6
    monitor-uri /health
    http-request return status 200 content-type text/plain string {name} if {{ path /name }}
    default_backend applications
backend applications
    balance roundrobin
    option http-server-close
    option redispatch 1
    retry-on conn-failure empty-response
    default-server check inter 500ms fall 1
    server node1 {family.node_prefix}1:8081
    server node2 {family.node_prefix}2:8081
"""

# A second HAProxy stands in for the application, and finishes its requests when it is stopped.
APPLICATION_CONFIGURATION = """
global
    maxconn 1000
defaults
    mode http
    timeout connect 5s
    timeout client 50s
    timeout server 50s
frontend application
    bind :::8081 v4v6
    http-request return status 200 content-type text/plain string {name} unless {{ path /download }}
    default_backend downloads
backend downloads
    server host {backend[0]}:{backend[1]}
"""
APPLICATION_UNIT = """
[Unit]
Before=haproxy.service vrrpd.service
[Service]
ExecStart=/usr/sbin/haproxy -db -f /etc/haproxy/application.cfg
KillSignal=SIGUSR1
"""


@dataclass
class Family:
    """The addresses of the VIP and the applications."""

    vip: str
    url_host: str
    vip_lines: str
    node_prefix: str


IPV4 = Family(vip=VIP, url_host=VIP, vip_lines=f"{VIP}/24", node_prefix="192.0.2.")
IPV6 = Family(vip=VIP6, url_host=f"[{VIP6}]", vip_lines=f"fe80::100/64\n{VIP6}/64 preferred_lft 0",
              node_prefix="2001:db8::")


@dataclass
class Preparation:
    """The lines that the guide's preparation adds to each node."""

    keyword: str
    notify_script: str
    haproxy_option: str
    drop_in: str


def read_preparation():
    return Preparation(
        keyword=from_manual(GUIDE, r"^ +(@vrrpd drain_connections .*)$"),
        notify_script=from_manual(GUIDE, r"^ +(notify_backup .*)$"),
        haproxy_option=from_manual(GUIDE, r"^ +(option .*)$"),
        drop_in=textwrap.dedent(from_manual("guides/failover.md", r"^( +\[Unit\]\n +After=.*\n)")))


class Balancer:
    """A node that starts HAProxy and vrrpd at every boot. It is powered off when the context ends."""

    def __init__(self, node, priority, preparation, family):
        self.node = node
        self.power = contextlib.ExitStack()
        node.write("/etc/keepalived/keepalived.conf", CONFIGURATION.format(
            address=node.ipv4.partition("/")[0], priority=priority, family=family, preparation=preparation))
        node.write("/etc/haproxy/haproxy.cfg",
                   HAPROXY_CONFIGURATION.format(name=node.name, family=family, preparation=preparation))
        node.write("/etc/haproxy/application.cfg", APPLICATION_CONFIGURATION.format(name=node.name, backend=BACKEND))
        node.write("/etc/systemd/system/application.service", APPLICATION_UNIT)
        node.run("mkdir -p /etc/systemd/system/vrrpd.service.d")
        node.write("/etc/systemd/system/vrrpd.service.d/override.conf", preparation.drop_in)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.power_off()

    def run(self, command):
        return self.node.run(f"{ENTER} {command}")

    def status(self):
        return json.loads(self.run("vrrpd status --json"))

    def problems(self):
        return [problem["code"] for problem in self.status()["health"]["problems"]]

    def is_drained_backup(self):
        (instance,) = self.status()["instances"]
        return instance["state"] == "backup" and "drain" not in instance

    def boot(self):
        self.node.run(f"ip link set eth0 up; ip address add {self.node.ipv4} dev eth0")
        self.node.run(f"ip address add {self.node.ipv6} dev eth0 nodad")
        self.power.enter_context(booted(self.node))
        systemctl(self.node, "start application haproxy vrrpd")

    def power_off(self):
        self.power.close()
        # The network namespace outlives a shutdown, and its sockets must not go on sending.
        self.node.run("ip link set eth0 down; ip address flush dev eth0")

    def reboot(self):
        systemctl(self.node, "reboot")
        self.node.daemons["systemd"].wait(TIMEOUT)
        self.power_off()
        self.boot()

    def wait_until_master(self, vip):
        wait_for(f"{self.node.name} responds at the VIP", lambda: request(vip, "/name").responder == self.node.name)

    def wait_for_problems(self, codes):
        wait_for(f"the problems of {self.node.name} are {codes}", lambda: self.problems() == codes)


@contextlib.contextmanager
def running_pair(nodes, preparation, family):
    """Yields the master and the backup."""
    host("ip neighbour flush dev lan")
    with Balancer(nodes[0], 150, preparation, family) as master, Balancer(nodes[1], 100, preparation, family) as backup:
        master.boot()
        master.wait_until_master(family.vip)
        backup.boot()
        backup.run("vrrpd wait web verified")
        master.wait_for_problems([])
        yield master, backup


def patch(balancer):
    """Follows the steps of the guide's section "Patching each node"."""
    balancer.run(from_manual(GUIDE, r"^ +# (vrrpd maintenance on .*)$"))
    balancer.reboot()
    balancer.run(from_manual(GUIDE, r"^ +# (vrrpd maintenance off .*)$"))


def patch_pair(master, backup, vip):
    patch(backup)
    patch(master)
    master.wait_until_master(vip)
    # A connection that the backup kept in the failback could still be reset at the time limit.
    wait_for("the backup has drained after the failback", backup.is_drained_backup)
    # The keep-alive client notices a reset only with its next request.
    time.sleep(1)


def count_failures(description, nodes, preparation, family=IPV4):
    with running_pair(nodes, preparation, family) as (master, backup):
        results = requests_during(lambda: patch_pair(master, backup, family.vip), family.vip)
    print(f"{description}, these requests failed: {results}", flush=True)
    return results.failures()


def patching(nodes):
    for node in nodes:
        node.run(f"echo {node.name} > /etc/hostname; useradd --system vrrpd")
    preparation = read_preparation()

    for family in (IPV4, IPV6):
        failures = count_failures(f"with the guide's preparation and the VIP {family.vip}", nodes, preparation, family)
        expect("no request fails", failures, {"short": 0, "downloads": 0, "keep_alive": 0})

    failures = count_failures("without drain_connections", nodes, replace(preparation, keyword=""))
    expect("without drain_connections, downloads fail", failures["downloads"] > 0, True)

    failures = count_failures("without the soft stop", nodes,
                              replace(preparation, keyword=f"drain_connections {SHORT_DRAIN}", notify_script=""))
    expect("without the soft stop, each of the two moves breaks only the keep-alive connection",
           failures, {"short": 0, "downloads": 0, "keep_alive": 2})
