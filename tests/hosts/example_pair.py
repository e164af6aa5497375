"""Sets up a pair of examples/ with the commands of its README. The test network has the addresses of the examples."""

import contextlib
import re
import textwrap
import time
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial

from balancer import Balancer
from dns_load import queries_during, resolves_over_udp, resolves_without_cache, upstream_resolver
from http_load import backend, requests_during
from machine import HOST, REPOSITORY, Failure, expect, host, wait_for
from pair import VIPS
from reboot import request
from ssh import install_ssh_server
from tcp_load import answers_ping, commands_during, database

BACKENDS = ["192.0.2.11", "192.0.2.12"]
COMMON_STEPS = REPOSITORY / "examples/pairs.md"
DIRECTORY = "/root/pair"
CONFIGURATION = "/etc/keepalived/keepalived.conf"
# The DNSSEC trust anchor of the root zone, and the unsigned zones that the upstream resolvers are asked for.
ROOT_KEY = ". IN DS 20326 8 2 E06D44B80B8F1D39A95C0B0D7C65D08458E880409BBC683457104237C7F8EC8D"
INTERNAL_ZONES = ["example.com", "example.org"]
CLOSED_FIREWALL = """flush ruleset
table inet filter {
    chain input {
        type filter hook input priority filter; policy drop;
        ct state invalid drop
        ct state established,related accept
        iif lo accept
        tcp dport 22 accept
    }
}
"""


def commands_in(page, heading):
    """Returns the code blocks in a section of a page."""
    sections = re.split(r"^##+ ", page.read_text(), flags=re.MULTILINE)
    (section,) = [section for section in sections if section.startswith(heading)]
    return [textwrap.dedent(block) for block in re.findall(r"```sh\n(.*?) *```", section, flags=re.DOTALL)]


@dataclass
class Example:
    name: str
    service: str
    instance: str
    # Returns a context with a backend at the given address.
    backend: Callable
    # Whether one request to the given VIP is answered, and the same for a request that needs a backend.
    answers: Callable
    reaches_backend: Callable
    # Runs all kinds of requests to a VIP during an action. Returns for each kind whether each request succeeded.
    clients: Callable

    @property
    def directory(self):
        return REPOSITORY / "examples" / f"{self.name}-pair"

    def commands(self, heading):
        return commands_in(self.directory / "README.md", heading)

    def inline_command(self, start):
        text = (self.directory / "README.md").read_text() + COMMON_STEPS.read_text()
        match = re.search(f"`({re.escape(start)}[^`]*)`", text)
        if not match:
            raise Failure(f"the README has no command that starts with `{start}`")
        return match[1]


def gets_page(vip):
    return request(vip).responder is not None


def web_example(name):
    return Example(name, service=name, instance="web", backend=backend, answers=gets_page, reaches_backend=gets_page,
                   clients=lambda action, vip: vars(requests_during(action, vip)))


HAPROXY = web_example("haproxy")
NGINX = web_example("nginx")
DNS = Example("dns", service="unbound", instance="dns", backend=upstream_resolver, answers=resolves_over_udp,
              reaches_backend=resolves_without_cache, clients=queries_during)
TCP = Example("tcp", service="haproxy", instance="db", backend=database, answers=answers_ping,
              reaches_backend=answers_ping, clients=commands_during)


def install_trust_anchor(node):
    """Does what unbound's first start does on Debian. The key is in dns-root-data, which the host may lack."""
    node.run(f"mkdir -p /usr/share/dns; cd /usr/share/dns; [ -e root.key ] || echo '{ROOT_KEY}' > root.key")
    node.run("/usr/libexec/unbound-helper root_trust_anchor_update")


class PairNode(Balancer):
    """A machine with the packages and a copy of the example. `firewall` is nftables, ufw or firewalld."""

    def __init__(self, node, name, example, firewall):
        super().__init__(node, startup="systemctl start dbus ssh.socket")
        self.name = name
        self.example = example
        self.firewall = firewall
        node.run(f"echo {name} > /etc/hostname; echo 127.0.0.1 localhost {name} > /etc/hosts")
        node.run("rm -rf /etc/keepalived /var/lib/vrrpd /usr/sbin/policy-rc.d")
        if example is DNS:
            install_trust_anchor(node)
        # A crash of the service must last until the test repairs it.
        drop_ins = f"/etc/systemd/system/{example.service}.service.d"
        node.run(f"mkdir -p {drop_ins}; printf '[Service]\\nRestart=no\\n' > {drop_ins}/test.conf")
        install_ssh_server(node)
        self.copy_example()

    def copy_example(self):
        self.node.run(f"rm -rf {DIRECTORY}; mkdir -p {DIRECTORY}/vrrpd.service.d")
        for file in self.example.directory.rglob("*.*"):
            if file.is_file():
                self.node.copy(file, f"{DIRECTORY}/{file.relative_to(self.example.directory)}")
        # Prometheus runs on the host.
        self.node.run(f"""cd {DIRECTORY}; sed -i '/^NODES=/s/"$/ {HOST}"/' *.sh
            sed -i '/^define NODES/s/ }}/, {HOST} }}/' nftables.nft""")

    def enable_metrics(self):
        self.run_in_copy(self.example.inline_command("sed -i '/@vrrpd nodes/a"))

    def run_in_copy(self, commands):
        # In a list with `&&`, a failure does not end the shell.
        return "".join(self.run(f"cd {DIRECTORY}; {command}") for command in commands.splitlines())

    def set_up(self):
        (service,) = self.example.commands("Setting up each node")
        drop_in, nftables, configuration, start = commands_in(COMMON_STEPS, "Starting vrrpd")
        if self.example is DNS:
            exemption = self.example.inline_command("echo 'server: domain-insecure:")
            for zone in INTERNAL_ZONES:
                self.run_in_copy(exemption.replace("corp.example", zone))
        self.run_in_copy(service + drop_in)
        self.open_firewall(nftables)
        self.run_in_copy(configuration + start)

    def open_firewall(self, nftables_commands):
        if self.firewall == "nftables":
            self.node.write("/etc/nftables.conf", CLOSED_FIREWALL)
            self.run_in_copy(nftables_commands)
        elif self.firewall == "ufw":
            self.run_in_copy(self.example.inline_command("sh ufw.sh"))
            self.run("ufw allow 22/tcp; ufw --force enable; systemctl enable ufw")
        else:
            # The node's /dev lacks what PrivateDevices needs, here and in polkit, which root can do without.
            self.run("""rm -f /usr/share/dbus-1/system-services/org.freedesktop.PolicyKit1.service
                sed -i /^PrivateDevices=/d /usr/lib/systemd/system/firewalld.service
                systemctl daemon-reload; systemctl enable --now firewalld""")
            self.run_in_copy(self.example.inline_command("sh firewalld.sh"))

    def wait(self, condition):
        self.run(f"vrrpd wait {self.example.instance} {condition} --timeout 90s")


class ExamplePair:
    def __init__(self, example, master, backup):
        self.example = example
        self.master = master
        self.backup = backup
        self.nodes = [master, backup]

    def set_up(self):
        for node in self.nodes:
            node.set_up()
        self.wait_until_settled()

    def wait_until_settled(self):
        self.master.wait("master")
        self.backup.wait_until_drained_backup()
        for node in self.nodes:
            node.wait("verified")
            # Three failures in a row count as flapping.
            node.wait_until_healthy(tolerated=["flapping"])

    def wait_until_answered(self):
        wait_for("both VIPs answer", lambda: all(self.example.reaches_backend(vip) for vip in VIPS))

    def requests(self, needs_backend=False):
        """Returns a request to each VIP, for `repeat_during`."""
        function = self.example.reaches_backend if needs_backend else self.example.answers
        return {vip: partial(function, vip) for vip in VIPS}

    def failures_during(self, event, vips=VIPS):
        """Returns the number of failed requests by VIP and kind, omitting the kinds without a failure."""
        results = {}

        def run_event():
            event(self)
            self.wait_until_settled()
            # The keep-alive client notices a reset only with its next request.
            time.sleep(1)

        def with_clients(action, vip):
            for kind, successes in self.example.clients(action, vip).items():
                results[f"{kind} to {vip}"] = successes

        action = run_event
        for vip in vips:
            action = partial(with_clients, action, vip)
        action()

        print(f"{event.__name__}: {sum(map(len, results.values()))} requests", flush=True)
        return {kind: successes.count(False) for kind, successes in results.items() if not all(successes)}

    def expect_no_failure(self, event, vips=VIPS):
        expect(f"no request fails in {event.__name__}", self.failures_during(event, vips), {})


@contextlib.contextmanager
def booted_pair(example, nodes, firewalls=("nftables", "ufw")):
    """Yields a pair whose nodes have booted, and whose backends run."""
    host("ip neighbour flush dev lan")
    with contextlib.ExitStack() as stack:
        for address in BACKENDS:
            host(f"ip address replace {address}/24 dev lan")
            stack.enter_context(example.backend(address))
        machines = []
        for node, name, firewall in zip(nodes, ["lb1", "lb2"], firewalls, strict=True):
            machines.append(stack.enter_context(PairNode(node, name, example, firewall)))
            machines[-1].boot()
        yield ExamplePair(example, *machines)


@contextlib.contextmanager
def running_pair(example, nodes, firewalls=("nftables", "ufw"), has_metrics=False):
    with booted_pair(example, nodes, firewalls) as pair:
        if has_metrics:
            for node in pair.nodes:
                node.enable_metrics()
        pair.set_up()
        yield pair
