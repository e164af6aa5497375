"""The scenario in which both nodes of an HAProxy pair are rebooted by the procedure in docs/guides/maintenance.md.

The pair has no `notify_drain`. HAProxy balances over an application on each node, so the new master also connects to
the draining one.
"""

import contextlib
import time
from dataclasses import dataclass, replace

from balancer import Balancer
from http_load import BACKEND, DOWNLOAD_TIME, backend, requests_during
from machine import VIP, expect, host, wait_for
from pair import VIP6
from reboot import request

# In seconds. A control that waits for the time limit uses this one, which is still long enough for a download.
SHORT_DRAIN = 2 * DOWNLOAD_TIME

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
    option idle-close-on-response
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
    """The lines of keepalived.conf that the controls change."""

    keyword: str = "@vrrpd drain_connections 60"
    notify_script: str = """notify_backup "/bin/sh -c 'sleep 2; systemctl reload --no-block haproxy'" root"""


def create_balancer(node, priority, preparation, family):
    balancer = Balancer(node, startup="systemctl start application haproxy vrrpd")
    node.write("/etc/keepalived/keepalived.conf", CONFIGURATION.format(
        address=node.ipv4.partition("/")[0], priority=priority, family=family, preparation=preparation))
    node.write("/etc/haproxy/haproxy.cfg", HAPROXY_CONFIGURATION.format(name=node.name, family=family))
    node.write("/etc/haproxy/application.cfg", APPLICATION_CONFIGURATION.format(name=node.name, backend=BACKEND))
    node.write("/etc/systemd/system/application.service", APPLICATION_UNIT)
    node.write("/etc/systemd/system/vrrpd.service.d/override.conf", "[Unit]\nAfter=haproxy.service\n")
    return balancer


def wait_until_master(balancer, vip):
    name = balancer.node.name
    wait_for(f"{name} responds at the VIP", lambda: request(vip, "/name").responder == name)


@contextlib.contextmanager
def running_pair(nodes, preparation, family):
    """Yields the master and the backup."""
    host("ip neighbour flush dev lan")
    with (create_balancer(nodes[0], 150, preparation, family) as master,
          create_balancer(nodes[1], 100, preparation, family) as backup):
        master.boot()
        wait_until_master(master, family.vip)
        backup.boot()
        backup.run("vrrpd wait web verified")
        master.wait_until_healthy()
        yield master, backup


def patch_pair(master, backup, preparation, vip):
    backup.patch()
    master.patch()
    wait_until_master(master, vip)
    if preparation.notify_script:
        backup.wait_until_drained_backup()
    else:
        # Nothing closes the keep-alive connection, and a failback has no time limit.
        time.sleep(SHORT_DRAIN + 1)
    # The keep-alive client notices a reset only with its next request.
    time.sleep(1)


def count_failures(description, nodes, preparation, family=IPV4):
    with backend(), running_pair(nodes, preparation, family) as (master, backup):
        results = requests_during(lambda: patch_pair(master, backup, preparation, family.vip), family.vip)
    print(f"{description}, these requests failed: {results}", flush=True)
    return results.failures()


def patching(nodes):
    preparation = Preparation()

    for family in (IPV4, IPV6):
        failures = count_failures(f"with the VIP {family.vip}", nodes, preparation, family)
        expect("no request fails", failures, {"short": 0, "downloads": 0, "keep_alive": 0})

    failures = count_failures("without drain_connections", nodes, replace(preparation, keyword=""))
    expect("without drain_connections, downloads fail", failures["downloads"] > 0, True)

    failures = count_failures("without the soft stop", nodes,
                              replace(preparation, keyword=f"drain_connections {SHORT_DRAIN}", notify_script=""))
    expect("without the soft stop, the maintenance breaks the keep-alive connection, but the failback does not",
           failures, {"short": 0, "downloads": 0, "keep_alive": 1})
