#!/usr/bin/python3 -B
"""Runs the commands of docs/tutorial.md as written, on two guests with the real systemd and Debian's HAProxy.

    [PACKAGE=PATH_TO_DEB] tests/guest/tutorial.py PATH_TO_VRRPD

An `sh` block runs on the node that the text before it names in bold. A `text` block is the output of the block before
it. Needs root and the packages user-mode-linux, kmod, busybox-static, systemd, haproxy, curl, binutils, sudo,
openssh-client, openssh-sftp-server and dropbear-bin.

The guests install PACKAGE. Without it, they install a small package that has only the binary, its unit and its user,
because building the real one needs a compiler.
"""

import os
import re
import shutil
import socket
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

from machine import REPOSITORY, SHELL_PORT, TIMEOUT, VIP, Failure, Guest, expect, host, main

# The only commands that do not run as written, because they need the internet or a compiler.
REPLACEMENTS = {
    "sudo apt update && sudo apt install -y build-essential libssl-dev libpcre2-dev pkg-config debhelper curl git": "true",
    "curl -sSf https://sh.rustup.rs | sh -s -- -y && . ~/.cargo/env": "true",
    "packaging/debian/build.sh": "mkdir -p target/packages && ln -s /dev/test/vrrpd_test.deb target/packages/",
    # The guests have the host's copy of the package. This is the rest of its installation.
    "sudo apt update && sudo apt install -y haproxy curl":
        "sudo sh -ec 'systemd-tmpfiles --create haproxy.conf; systemctl start haproxy'",
}

NODES = {"lb1": ["lb1"], "lb2": ["lb2"], "both nodes": ["lb1", "lb2"]}
# Output that depends on timing: dates, times, ages, and the progress line of a slow command.
VARIABLE = re.compile(r"\d{4}-\d\d-\d\d|\d\d:\d\d:\d\d|\d+ s ago|^Waiting for .*", flags=re.M)
END_OF_STEP = "end of step\n"

HAPROXY_UNIT = "/usr/lib/systemd/system/haproxy.service"
USER = "tutorial"
# Creates the account that the tutorial requires. Both guests have the same SSH key.
CREATE_USER = f"""set -e
useradd --create-home --shell /bin/bash --password '*' {USER}
cp -r /dev/test/home/. ~{USER}
chown -R {USER}: ~{USER}
"""
SSH_UNITS = {
    "ssh.socket": "[Socket]\nListenStream=0.0.0.0:22\nAccept=yes\n",
    "ssh@.service": "[Service]\nExecStart=-/usr/sbin/dropbear -i -r /dev/test/host-key\nStandardInput=socket\n",
}


@dataclass
class Step:
    nodes: list
    commands: list
    output: str | None = None


def read_steps(page):
    """Returns the tutorial's steps. A code block that is not part of a step is an error."""
    *parts, rest = re.split(r"^```(\w*)\n(.*?)^```\n", page, flags=re.M | re.S)
    if re.search(r"```|~~~|^ {4}", "".join([*parts[::3], rest]), flags=re.M):
        raise Failure("the tutorial has an indented or malformed code block")
    steps = []
    for text, language, block in zip(parts[::3], parts[1::3], parts[2::3]):
        nodes = re.findall(r"\*\*On (.*?)\*\*", text)
        if language == "sh" and len(nodes) == 1 and nodes[0] in NODES:
            steps.append(Step(NODES[nodes[0]], block.splitlines()))
        elif language == "text" and not text.strip() and steps and steps[-1].output is None:
            steps[-1].output = block
        else:
            raise Failure(f"this block is neither commands for a named node nor their output:\n{block}")
    return steps


class Shell:
    """The reader's login shell, which keeps its variables between steps. It exits when a command fails."""

    def __init__(self, guest):
        self.name = guest.name
        self.socket = socket.create_connection((guest.address, SHELL_PORT), timeout=TIMEOUT)
        self.lines = self.socket.makefile(errors="replace")
        # Wait for the new shell, because the first one would consume commands that arrive earlier.
        self.socket.sendall(f"exec runuser --login {USER} -c 'echo {END_OF_STEP}exec bash' 2>&1\n".encode())
        self.read_output("login")

    def run(self, script):
        self.socket.sendall(f"set -e -o pipefail; {{\n{script}\n}} < /dev/null; echo {END_OF_STEP}".encode())
        return self.read_output(script)

    def read_output(self, script):
        output = ""
        while not output.endswith(END_OF_STEP):
            line = self.lines.readline()
            if not line:
                raise Failure(f"a command failed on {self.name}:\n{script}\n-- output:\n{output}")
            output += line
        return output.removesuffix(END_OF_STEP)


def build_small_package(work, vrrpd, package):
    root = work / "package"
    host(f"""set -e
        install -D -m 755 {vrrpd} {root}/usr/sbin/vrrpd
        install -D -m 644 -t {root}/lib/systemd/system {REPOSITORY}/packaging/systemd/vrrpd.service
        install -D -m 644 {REPOSITORY}/packaging/systemd/vrrpd.sysusers {root}/usr/lib/sysusers.d/vrrpd.conf
        install -D -m 755 {REPOSITORY}/packaging/create-user {root}/DEBIAN/postinst""")
    (root / "DEBIAN/control").write_text(
        "Package: vrrpd\nVersion: 0\nArchitecture: all\nMaintainer: none\nDescription: test\n")
    host(f"dpkg-deb -Znone --build {root} {package} > /dev/null")


def create_guests(work, vrrpd):
    """Returns lb1 and lb2 with the tutorial's prerequisites, and without vrrpd."""
    guests = [Guest(work, number, None, name=f"lb{number}") for number in (1, 2)]
    for guest in guests:
        guest.add_file("/etc/hosts", f"127.0.0.1 localhost {guest.name}\n")
        guest.add_file(f"/etc/sudoers.d/{USER}", f"{USER} ALL=(ALL) NOPASSWD: ALL\n")
        guest.add_file(HAPROXY_UNIT, Path(HAPROXY_UNIT).read_text())
        # HAProxy allocates its tables for this limit, which takes seconds in a guest with the default of 524,288.
        guest.add_file("/etc/systemd/system.conf", "[Manager]\nDefaultLimitNOFILE=4096\n")
        for unit, text in SSH_UNITS.items():
            guest.add_unit(unit, text)

    first, second = (guest.directory for guest in guests)
    ssh = first / "home/.ssh"
    ssh.mkdir(parents=True)
    (ssh / "config").write_text("StrictHostKeyChecking accept-new\n")
    host(f"ssh-keygen -q -t ed25519 -N '' -f {ssh}/id_ed25519 && cp {ssh}/id_ed25519.pub {ssh}/authorized_keys")
    host(f"dropbearkey -t ed25519 -f {second}/host-key > /dev/null 2>&1")
    shutil.copytree(first / "home", second / "home")
    (first / "home/vrrpd").mkdir()
    if os.environ.get("PACKAGE"):
        shutil.copyfile(os.environ["PACKAGE"], first / "vrrpd_test.deb")
    else:
        build_small_package(work, vrrpd, first / "vrrpd_test.deb")
    return guests


def boot(guest):
    guest.power_on()
    guest.wait_for_boot()
    # The guest has the host's accounts, but the tutorial starts on a machine without this one.
    guest.run("if id vrrpd; then userdel vrrpd; fi")
    guest.run(CREATE_USER + "systemctl start ssh.socket")
    return Shell(guest)


def run_step(step, shell):
    output = shell.run("\n".join(REPLACEMENTS.get(command, command) for command in step.commands))
    if step.output is not None and VARIABLE.sub("", output).split() != VARIABLE.sub("", step.output).split():
        raise Failure(f"the output on {shell.name} is:\n{output}-- but the tutorial shows:\n{step.output}")
    print(f"ok: {shell.name}$ {step.commands[0]}\n", end="", flush=True)


def test(work, vrrpd):
    steps = read_steps((REPOSITORY / "docs/tutorial.md").read_text())
    commands = {command for step in steps for command in step.commands}
    expect("the tutorial has every replaced command", REPLACEMENTS.keys() - commands, set())

    guests = create_guests(work, vrrpd)
    with ThreadPoolExecutor() as pool:
        shells = {shell.name: shell for shell in pool.map(boot, guests)}
        shells["lb1"].run("cd vrrpd")
        for step in steps:
            for result in [pool.submit(run_step, step, shells[node]) for node in step.nodes]:
                result.result()

    for guest in guests:
        log = guest.run("journalctl --unit vrrpd --output cat")
        expect(f"the journal of {guest.name} has the daemon's log", "Entering MASTER STATE" in log, True)
        expect(f"vrrpd finds its user on {guest.name}", re.findall(r".*no dedicated user.*", log), [])
        leftovers = guest.run(f"ip -o address show to {VIP}; find /etc/systemd/system /usr/sbin -name 'vrrpd*'")
        expect(f"the cleanup leaves nothing on {guest.name}", leftovers, "")


main(test)
