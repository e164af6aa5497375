"""A node that runs HAProxy and vrrpd under systemd, and the procedure of the maintenance guide for it."""

import json

from machine import REPOSITORY, wait_for
from manual import from_manual
from systemd_node import Machine, disable_all_units

GUIDE = "guides/maintenance.md"


class Balancer(Machine):
    """Runs the shell command `startup` at every boot."""

    def __init__(self, node, startup):
        super().__init__(node)
        self.startup = startup
        node.run(f"echo {node.name} > /etc/hostname; id vrrpd || useradd --system vrrpd")
        node.run("mkdir -p /etc/keepalived /etc/systemd/system/vrrpd.service.d")
        node.copy(REPOSITORY / "packaging/systemd/vrrpd.service", "/etc/systemd/system/vrrpd.service")
        disable_all_units(node)

    def boot(self):
        super().boot()
        self.run(self.startup)

    def status(self):
        return json.loads(self.run("vrrpd status --json"))

    def problems(self):
        return [problem["code"] for problem in self.status()["health"]["problems"]]

    def states(self):
        return [instance["state"] for instance in self.status()["instances"]]

    def is_drained_backup(self):
        return all(instance["state"] == "backup" and "drain" not in instance for instance in self.status()["instances"])

    def wait_until_drained_backup(self):
        wait_for(f"{self.node.name} is a backup without a drain", self.is_drained_backup)

    def wait_until_healthy(self, tolerated=()):
        wait_for(f"{self.node.name} has no problem", lambda: set(self.problems()).issubset(tolerated))

    def patch(self):
        """Follows the steps of the guide's section "Patching each node"."""
        self.run(from_manual(GUIDE, r"^ +# (vrrpd maintenance on .*)$"))
        self.shut_down()
        self.boot()
        self.run(from_manual(GUIDE, r"^ +# (vrrpd maintenance off .*)$"))
