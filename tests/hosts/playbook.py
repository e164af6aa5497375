"""Runs examples/ansible/patch.yml against a pair, over SSH, with a package upgrade and real reboots."""

import json
import subprocess
import time

from machine import REPOSITORY, TIMEOUT, Failure, expect, host
from node import ENVIRONMENT

PLAYBOOK = REPOSITORY / "examples/ansible/patch.yml"
PACKAGE = "vrrpd-test-patch"
ARCHIVE = "/srv/archive"


def build_package(directory, version):
    root = directory / f"{PACKAGE}-{version}"
    (root / "DEBIAN").mkdir(parents=True)
    (root / "DEBIAN/control").write_text(
        f"Package: {PACKAGE}\nVersion: {version}\nArchitecture: all\nMaintainer: none\nDescription: test\n")
    host(f"dpkg-deb -Znone --build {root} {root}.deb > /dev/null")
    return f"{root}.deb"


class Playbook:
    """Gives the nodes an SSH key, and an archive with a newer version of one installed package."""

    def __init__(self, pair):
        self.pair = pair
        self.work = pair.master.node.directory
        host(f"ssh-keygen -q -t ed25519 -N '' -f {self.work}/key")
        old, new = (build_package(self.work, version) for version in (1, 2))
        for node in (machine.node for machine in pair.nodes):
            node.run(f"mkdir -p /root/.ssh {ARCHIVE}; rm -rf /etc/apt/sources.list.d/* /var/lib/apt/lists/*")
            node.copy(self.work / "key.pub", "/root/.ssh/authorized_keys")
            node.copy(old, "/srv/old.deb")
            node.copy(new, f"{ARCHIVE}/new.deb")
            node.write("/etc/apt/sources.list", f"deb [trusted=yes] file:{ARCHIVE} ./\n")
            node.run(f"dpkg --install /srv/old.deb; cd {ARCHIVE}; dpkg-scanpackages . > Packages")

    def command(self):
        hosts = {machine.name: {"ansible_host": machine.node.ipv4.removesuffix("/24")} for machine in self.pair.nodes}
        variables = {
            "ansible_python_interpreter": "/usr/bin/python3",
            "ansible_ssh_private_key_file": str(self.work / "key"),
            "ansible_ssh_common_args": "-o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null",
            # The nodes have no terminals.
            "ansible_pipelining": True,
            "ansible_ssh_use_tty": False,
        }
        inventory = self.work / "inventory.json"
        inventory.write_text(json.dumps({"load_balancers": {"hosts": hosts, "vars": variables}}))
        return ["ansible-playbook", "--inventory", inventory, PLAYBOOK]

    def run(self):
        """Returns whether the playbook succeeds, and the names of the nodes that have rebooted, in order."""
        environment = {**ENVIRONMENT, "HOME": str(self.work), "LC_ALL": "C.UTF-8"}
        deadline = time.monotonic() + 2 * TIMEOUT
        rebooted = []
        # Ansible refuses the non-blocking streams that a test runner may pass on.
        with open(self.work / "ansible.log", "a") as log, subprocess.Popen(
                self.command(), env=environment, stdin=subprocess.DEVNULL, stdout=log, stderr=log) as process:
            while process.poll() is None:
                if time.monotonic() > deadline:
                    process.kill()
                    raise Failure(f"the playbook does not end; see {log.name}")
                for machine in self.pair.nodes:
                    if machine.has_shut_down():
                        rebooted.append(machine.name)
                        machine.power_off()
                        machine.boot()
                time.sleep(0.1)
        return process.returncode == 0, rebooted

    def patch(self, _):
        expect("the playbook reboots the backup and then the master", self.run(), (True, ["lb2", "lb1"]))
        for machine in self.pair.nodes:
            expect(f"{machine.name} is patched", machine.run(f"dpkg-query --show {PACKAGE}").split(), [PACKAGE, "2"])

    def fail_and_continue(self, pair):
        log = self.work / "ansible.log"
        for option in "--reason 'new disk'", "":
            log.write_text("")
            pair.backup.run(f"vrrpd maintenance on --all {option}")
            expect("the playbook does not end an operator's maintenance", self.run(), (False, []))
            expect("the playbook names the cause", "lb2 is already in maintenance" in log.read_text(), True)
            pair.backup.run("vrrpd maintenance off --all")

        pair.master.run(f"mv {ARCHIVE}/new.deb /srv")
        expect("the playbook stops when the master's upgrade fails", self.run(), (False, ["lb2"]))
        pair.backup.wait("master")
        pair.master.run(f"mv /srv/new.deb {ARCHIVE}")
        expect("the next run continues with that node", self.run(), (True, ["lb1", "lb2"]))
