"""The running pair of the tutorial, with the edits and observations that the procedures of the guides need."""

import contextlib
import json
import re

from load import repeat_during
from machine import VIP, Failure, expect, wait_for
from reboot import request
from tutorial import PAGE, machines_after, read_steps

CONFIGURATION = "/etc/keepalived/keepalived.conf"


class Host:
    """One of the two machines, with a root shell."""

    def __init__(self, machine):
        self.name = machine.name
        self.node = machine.node
        self.run = machine.run
        self.original = self.configuration()

    def configuration(self):
        return self.node.run(f"cat {CONFIGURATION}")

    def edit(self, pattern, replacement, count=1):
        text, matches = re.subn(pattern, replacement, self.configuration(), count=count, flags=re.MULTILINE)
        if not matches:
            raise Failure(f"the configuration of {self.name} has no match of {pattern}")
        self.node.write(CONFIGURATION, text)

    def replace(self, old, new):
        self.edit(re.escape(old), lambda _: new, count=0)

    def delete_lines(self, word):
        self.edit(rf"^[^#\n]*\b{word}\b.*\n", "", count=0)

    def add_to(self, block, lines):
        self.edit(rf"^{block} \{{\n", lambda start: f"{start[0]}{lines.rstrip()}\n")

    def add_to_instance(self, lines):
        self.add_to("vrrp_instance web", lines)

    def add_above_instance(self, blocks):
        self.edit(r"^(?=vrrp_instance web \{)", lambda _: blocks)

    def append(self, blocks):
        self.node.write(CONFIGURATION, self.configuration() + blocks)

    def install_script(self, path, text):
        self.node.write(path, text)
        self.run(f"chmod 755 {path}")

    def attempt(self, command):
        """Returns the output of a command that must fail."""
        return self.run(f"if {command}; then exit 1; fi")

    def wait(self, condition, instance="web"):
        self.run(f"vrrpd wait {instance} {condition} --timeout 60s")

    def wait_for_status(self, pattern):
        wait_for(f"the status of {self.name} matches {pattern}", lambda: re.search(pattern, self.run("vrrpd status")))

    def problems(self):
        return [problem["code"] for problem in json.loads(self.run("vrrpd status --json"))["health"]["problems"]]

    def wait_until_healthy(self):
        wait_for(f"{self.name} has no problem", lambda: set(self.problems()) <= {"flapping"})


class TutorialPair:
    def __init__(self, lb1, lb2):
        self.lb1 = Host(lb1)
        self.lb2 = Host(lb2)
        # The order in which most procedures change the nodes.
        self.hosts = [self.lb2, self.lb1]

    def reset(self):
        """Undoes a procedure."""
        for host in self.hosts:
            host.run("systemctl stop vrrpd; rm -f /var/lib/vrrpd/*; systemctl reset-failed")
            host.run("systemctl enable --now haproxy")
            host.node.write(CONFIGURATION, host.original)
        for host in self.lb1, self.lb2:
            host.run("systemctl start vrrpd")
            self.lb1.wait("master")
        self.wait_until_served_by(self.lb1)

    def wait_until_answered_by(self, host, vip=VIP):
        wait_for(f"{host.name} answers on {vip}", lambda: host.name in (request(vip).responder or ""))

    def wait_until_served_by(self, master):
        master.wait("master")
        for host in self.hosts:
            host.wait("verified")
            host.wait_until_healthy()

    def expect_no_failure(self, action, vip=VIP):
        """Returns the names of the nodes that have answered during `action`."""
        connections = repeat_during(action, {vip: lambda: request(vip)})[vip]
        responders = [connection.responder for connection in connections]
        expect(f"none of {len(responders)} requests fails in {action.__name__}", responders.count(None), 0)
        return {responder.split()[-1] for responder in responders}

    def expect_no_move(self, action, vip=VIP):
        def action_and_wait():
            action()
            self.wait_until_served_by(self.lb1)

        action_and_wait.__name__ = action.__name__
        expect("only lb1 has answered", self.expect_no_failure(action_and_wait, vip), {"lb1"})


@contextlib.contextmanager
def tutorial_pair(nodes):
    """Yields the pair as the tutorial has started it, before its first failover."""
    setup, _ = PAGE.read_text().split("\n## 5. ")
    with machines_after(read_steps(setup), nodes) as machines:
        yield TutorialPair(*machines)
