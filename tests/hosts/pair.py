"""Two nodes with an IPv4 and an IPv6 VIP, judged only by their kernels and by a client on the bridge."""

import contextlib
import socket
import time
from concurrent.futures import ThreadPoolExecutor

from machine import OBSERVATION_TIME, VIP, expect, host

VIP6 = "2001:db8::100"
VIPS = [VIP, VIP6]
ROUTE = "198.51.100.0/24"
PORT = 7000
# In seconds: shorter than the master down interval, so that a new election counts as an outage.
MAX_OUTAGE = 2
# In seconds: shorter than the lifetime of an entry in the client's neighbor cache, which the new master must update.
FAILOVER_TIMEOUT = 15

# With nopreempt, a VIP that has moved does not return unnoticed.
INSTANCE = """
vrrp_instance ipv{version} {{
    interface eth0
    state BACKUP
    nopreempt
    virtual_router_id 5{version}
    priority {priority}
    virtual_ipaddress {{
        {vips}
    }}
    {options}
}}
"""


def configuration(priority, options):
    routes = f"virtual_routes {{\n{ROUTE} via 192.0.2.254 dev eth0\n}}"
    return (INSTANCE.format(version=4, priority=priority, vips=f"{VIP}/24", options=f"{options}\n{routes}")
            + INSTANCE.format(version=6, priority=priority, vips=f"fe80::100/64\n{VIP6}/64", options=options))


def responder(vip):
    """Returns the name of the node that accepts a new connection to `vip`, or None."""
    with contextlib.suppress(OSError), socket.create_connection((vip, PORT), timeout=0.3) as connection:
        return connection.recv(64).decode().strip()


def start_daemon(node):
    node.start("vrrpd", "vrrpd -n -l -G")


def stop_daemon(node):
    node.stop("vrrpd")


class Pair:
    def __init__(self, nodes, options="", start=start_daemon):
        self.master, self.backup = nodes
        host("ip neighbour flush dev lan")
        # The backup has the higher priority, so it wins any new election.
        for node, priority in (self.master, 100), (self.backup, 150):
            node.write("/etc/keepalived/keepalived.conf", configuration(priority, options))
            node.start("server", f"busybox nc -ll -p {PORT} -e echo {node.name}")
            node.start("kernel", "ip -oneline -tshort monitor address route")
            node.wait_for("ip -6 address show dev eth0 scope link -tentative | grep inet6")
        start(self.master)
        self.wait_for_master("the first node starts")
        self.keeps_master("the second node starts", lambda: start(self.backup))

    def problems(self):
        """Lists each deviation from a pair in which only the master has the VIPs and the route, and responds."""
        found = [f"the client reaches {name or 'no node'} at {vip}"
                 for vip in VIPS if (name := responder(vip)) != self.master.name]
        for node in self.master, self.backup:
            kernel = node.run("ip -oneline address; ip route").split()
            found += [f"{node.name} {'has' if item in kernel else 'lacks'} {item}"
                      for item in (f"{VIP}/24", f"{VIP6}/64", ROUTE) if (item in kernel) != (node is self.master)]
        return found

    def wait_for_master(self, event):
        deadline = time.monotonic() + FAILOVER_TIMEOUT
        while (problems := self.problems()) and time.monotonic() < deadline:
            time.sleep(0.2)
        expect(f"{event}, and {self.master.name} takes the VIPs", problems, [])

    def longest_outage(self, vip, until):
        longest, last_response = 0, time.monotonic()
        while not until.done():
            responded = responder(vip) == self.master.name
            longest = max(longest, time.monotonic() - last_response)
            if responded:
                last_response = time.monotonic()
            time.sleep(0.1)
        return longest

    def keeps_master(self, event, action):
        """Checks that `action` does not move a VIP even briefly, and does not interrupt the client for long."""
        offset = len(self.backup.log("kernel"))
        with ThreadPoolExecutor() as pool:
            observation = pool.submit(lambda: (action(), time.sleep(OBSERVATION_TIME)))
            outages = list(pool.map(lambda vip: self.longest_outage(vip, observation), VIPS))
        observation.result()
        problems = self.problems()
        for vip, outage in zip(VIPS, outages):
            if f" {vip}/" in self.backup.log("kernel")[offset:]:
                problems.append(f"{self.backup.name} added {vip}")
            if outage > MAX_OUTAGE:
                problems.append(f"{self.master.name} did not respond at {vip} for {outage:.1f} s")
        expect(f"{event}, and {self.master.name} keeps the VIPs", problems, [])

    def survives(self, event, action):
        """Calls `action(node)` for the backup and then for the master, as an update of all hosts does."""
        self.keeps_master(event, lambda: (action(self.backup), action(self.master)))

    def survives_command(self, command):
        self.survives(f"`{command}` runs", lambda node: node.run(command))

    def fails_over(self, stop=stop_daemon):
        """Moves the VIPs to the backup with a link failure, and back by stopping its daemon."""
        host(f"ip link set {self.master.name} down")
        self.master, self.backup = self.backup, self.master
        self.wait_for_master("the master's link fails")
        self.keeps_master("the link recovers", lambda: host(f"ip link set {self.backup.name} up"))
        stop(self.master)
        self.master, self.backup = self.backup, self.master
        self.wait_for_master("the master stops")
