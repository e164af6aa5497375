"""The scenario that runs the commands of docs/tutorial.md as written, with the real systemd, HAProxy and ufw.

An `sh` block runs on the machine that the text before it names in bold. A `text` block is the output of the block
before it. The nodes install $PACKAGE. Without it, they install a small package that has only the binary, its unit, its
user and the example, because building the real one needs a compiler.
"""

import contextlib
import os
import re
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

from machine import REPOSITORY, VIP, Failure, expect, host
from node import ENVIRONMENT
from ssh import install_ssh_server
from systemd_node import ENTER, Machine, disable_all_units

PAGE = REPOSITORY / "docs/tutorial.md"
# The only commands that do not run as written, because they need the internet, a compiler or a person.
REPLACEMENTS = {
    "sudo apt update && sudo apt install -y build-essential libssl-dev libpcre2-dev pkg-config debhelper curl git":
        "true",
    "curl -sSf https://sh.rustup.rs | sh -s -- -y && . ~/.cargo/env": "true",
    "packaging/debian/build.sh": "mkdir -p target/packages && ln -s /srv/vrrpd_test.deb target/packages/",
    # The root has the packages. This is the rest of their installation.
    "sudo apt update && sudo apt install -y haproxy ufw python3":
        "sudo systemd-tmpfiles --create haproxy.conf && sudo systemctl enable --now haproxy ufw",
    # The test network has the names and addresses of the example.
    "editor keepalived.conf ufw.sh": "true",
}
REBOOT = "sudo systemctl reboot"

NODES = {"lb1": ["lb1"], "lb2": ["lb2"], "both nodes": ["lb1", "lb2"], "the client": ["client"]}
# Output that depends on timing: dates, times, ages, a drain, and the progress line of a slow command.
VARIABLE = re.compile(r"\d{4}-\d\d-\d\d|\d\d:\d\d:\d\d|\d+ s ago|, draining .*|forwarding the TCP .*|^Waiting for .*",
                      flags=re.MULTILINE)
END_OF_STEP = "end of step\n"

USER = "tutorial"
# Creates the account that the tutorial requires, on a machine without vrrpd.
PREPARE = f"""
rm -rf /usr/sbin/vrrpd /etc/keepalived /var/lib/vrrpd /etc/dpkg/dpkg.cfg.d/* /usr/sbin/policy-rc.d
if id vrrpd; then userdel vrrpd; fi
useradd --create-home --shell /bin/bash --password '*' {USER}
echo '{USER} ALL=(ALL) NOPASSWD: ALL' > /etc/sudoers.d/{USER}
runuser -u {USER} -- sh -ec 'cd; mkdir .ssh vrrpd; ssh-keygen -q -t ed25519 -N "" -f .ssh/id_ed25519
    echo StrictHostKeyChecking accept-new > .ssh/config'
"""


@dataclass
class Step:
    nodes: list
    commands: list
    output: str | None = None


def read_steps(page):
    """Returns the tutorial's steps. A code block that is not part of a step is an error."""
    *parts, rest = re.split(r"^```(\w*)\n(.*?)^```\n", page, flags=re.MULTILINE | re.DOTALL)
    if re.search(r"```|~~~|^ {4}", "".join([*parts[::3], rest]), flags=re.MULTILINE):
        raise Failure("the tutorial has an indented or malformed code block")
    steps = []
    for text, language, block in zip(parts[::3], parts[1::3], parts[2::3], strict=True):
        nodes = re.findall(r"\*\*On (.*?)\*\*", text)
        if language == "sh" and len(nodes) == 1 and nodes[0] in NODES:
            steps.append(Step(NODES[nodes[0]], block.splitlines()))
        elif language == "text" and not text.strip() and steps and steps[-1].output is None:
            steps[-1].output = block
        else:
            raise Failure(f"this block is neither commands for a named node nor their output:\n{block}")
    return steps


class Shell:
    """The reader's shell, which keeps its directory and jobs between steps. It exits when a command fails."""

    def __init__(self, name, command, directory=None):
        self.name = name
        self.process = subprocess.Popen(command, cwd=directory, env=ENVIRONMENT, text=True, errors="replace",
                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)

    def run(self, script):
        self.process.stdin.write(f"set -e -o pipefail; {{\n{script}\n}} < /dev/null; echo {END_OF_STEP}")
        self.process.stdin.flush()
        output = ""
        while not output.endswith(END_OF_STEP):
            line = self.process.stdout.readline()
            if not line:
                raise Failure(f"a command failed on {self.name}:\n{script}\n-- output:\n{output}")
            output += line
        return output.removesuffix(END_OF_STEP)

    def close(self):
        self.process.communicate()


class TutorialNode(Machine):
    """A machine with the tutorial's prerequisites, on which the reader is logged in."""

    def __init__(self, node, name):
        super().__init__(node)
        self.name = name
        self.shell = None
        node.run(f"hostname {name}; echo {name} > /etc/hostname; echo 127.0.0.1 localhost {name} > /etc/hosts")
        node.run(PREPARE)
        disable_all_units(node)
        install_ssh_server(node)

    def boot(self):
        super().boot()
        self.run("systemctl start ssh.socket")
        self.shell = Shell(self.name, [*self.node.shell, f"{ENTER} runuser --login {USER} -c bash"])

    def log_out(self):
        if self.shell:
            self.shell.close()
            self.shell = None

    def power_off(self):
        self.log_out()
        super().power_off()

    def run_script(self, script):
        output = self.shell.run(script.removesuffix(REBOOT))
        if script.endswith(REBOOT):
            self.log_out()
            self.shut_down()
            self.boot()
        return output


def build_small_package(directory):
    root = directory / "package"
    host(f"""set -e
        install -D -m 755 {sys.argv[1]} {root}/usr/sbin/vrrpd
        install -D -m 644 -t {root}/lib/systemd/system {REPOSITORY}/packaging/systemd/vrrpd.service
        install -D -m 644 {REPOSITORY}/packaging/systemd/vrrpd.sysusers {root}/usr/lib/sysusers.d/vrrpd.conf
        install -D -m 755 {REPOSITORY}/packaging/create-user {root}/DEBIAN/postinst
        mkdir -p {root}/usr/share/doc/vrrpd/examples
        cp -r {REPOSITORY}/examples/haproxy-pair {root}/usr/share/doc/vrrpd/examples""")
    (root / "DEBIAN/control").write_text(
        "Package: vrrpd\nVersion: 0\nArchitecture: all\nMaintainer: none\nDescription: test\n")
    host(f"dpkg-deb -Znone --build {root} {root}.deb > /dev/null")
    return f"{root}.deb"


def run_step(step, name, run_script):
    output = run_script("\n".join(REPLACEMENTS.get(command, command) for command in step.commands))
    if step.output is not None and VARIABLE.sub("", output).split() != VARIABLE.sub("", step.output).split():
        raise Failure(f"the output on {name} is:\n{output}-- but the tutorial shows:\n{step.output}")
    print(f"ok: {name}$ {step.commands[0]}\n", end="", flush=True)


def check_result(machine):
    log = machine.run("journalctl --unit vrrpd --output cat")
    expect(f"the journal of {machine.name} has the daemon's log", "Entering MASTER STATE" in log, True)
    expect(f"vrrpd finds its user on {machine.name}", re.findall(r".*no dedicated user.*", log), [])
    leftovers = machine.run(f"ip -o address show to {VIP}; find /etc/systemd/system /usr/sbin -name 'vrrpd*'")
    expect(f"the cleanup leaves nothing on {machine.name}", leftovers, "")


@contextlib.contextmanager
def machines_after(steps, nodes):
    """Yields lb1 and lb2, when the reader has followed `steps`."""
    work = nodes[0].directory
    nodes[0].copy(os.environ.get("PACKAGE") or build_small_package(work), "/srv/vrrpd_test.deb")
    host("ip neighbour flush dev lan")
    with TutorialNode(nodes[0], "lb1") as lb1, TutorialNode(nodes[1], "lb2") as lb2, ThreadPoolExecutor() as pool:
        nodes[1].write(f"~{USER}/.ssh/authorized_keys", nodes[0].run(f"cat ~{USER}/.ssh/id_ed25519.pub"))
        lb1.boot()
        lb2.boot()
        lb1.shell.run("cd vrrpd")
        client = Shell("the client", ["bash"], directory=work)

        runners = {"lb1": lb1.run_script, "lb2": lb2.run_script, "client": client.run}
        for step in steps:
            for result in [pool.submit(run_step, step, name, runners[name]) for name in step.nodes]:
                result.result()

        client.close()
        yield lb1, lb2


def tutorial(nodes):
    steps = read_steps(PAGE.read_text())
    commands = {command for step in steps for command in step.commands}
    expect("the tutorial has every replaced command", REPLACEMENTS.keys() - commands, set())

    with machines_after(steps, nodes) as machines:
        for machine in machines:
            check_result(machine)
