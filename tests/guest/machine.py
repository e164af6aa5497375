"""User-mode Linux guests that boot the host's systemd and run vrrpd from the packaged unit.

A guest's root is a temporary overlay on the host's, which it cannot write to. The guests share a bridge in a throw-away
network namespace. Everything runs in a PID namespace, so no process outlives the test.
"""

import contextlib
import os
import shlex
import shutil
import socket
import subprocess
import sys
import tempfile
import time
import traceback
from pathlib import Path

REPOSITORY = Path(__file__).resolve().parents[2]
HOST = "192.0.2.254"
VIP = "192.0.2.100"
SHELL_PORT = 1023
# Generous, because guests are slow on a loaded host. Only a failing test waits this long.
TIMEOUT = 180
# In seconds: longer than the master down interval of 3.6 s, after which a backup would have taken over.
OBSERVATION_TIME = 6

# Of the host's units, a guest gets only the targets and the journal: none of the host's services may start in it.
# The test's directory is mounted below /dev, where systemd does not unmount it at shutdown.
INIT = """#!/bin/bash -e
export PATH=/usr/sbin:/usr/bin:/sbin:/bin
mount -t proc proc /proc
modprobe -d {directory} -a overlay ipv6 unix
mount -t tmpfs tmpfs /mnt
mkdir /mnt/upper /mnt/work /mnt/root
mount -t overlay -o lowerdir=/,upperdir=/mnt/upper,workdir=/mnt/work overlay /mnt/root
cd /mnt/root
mount -t devtmpfs devtmpfs dev
mount -t tmpfs -o mode=755 tmpfs run
mkdir dev/test run/resource-agents
busybox mount -t hostfs -o {directory} none dev/test
for empty in etc/systemd/system lib/systemd/system lib/systemd/system-generators etc/default etc/selinux var/log; do
    mkdir -p $empty
    mount -t tmpfs -o mode=755 tmpfs $empty
done
cp /lib/systemd/system/{{*.target,systemd-journald{{.service,.socket,-dev-log.socket}},systemd-poweroff.service}} \\
    lib/systemd/system
rm -rf .dockerenv etc/hostname etc/keepalived var/lib/vrrpd usr/sbin/vrrpd
cp -r --remove-destination dev/test/files/. .
hostname {name}
ip link set vec0 name eth0 up
ip address add {address}/24 dev eth0
pivot_root . mnt
exec chroot . /lib/systemd/systemd --unit=test.target
"""

UNITS = {
    "test.target": "[Unit]\nRequires=basic.target shell.socket systemd-journald.service systemd-journald-dev-log.socket\n",
    "shell.socket": f"[Socket]\nListenStream=0.0.0.0:{SHELL_PORT}\nAccept=yes\nTriggerLimitBurst=0\n",
    "shell@.service": "[Service]\nExecStart=-/bin/sh\nStandardInput=socket\nLogLevelMax=notice\n",
    # The journal reaches the host through the console.
    "../journald.conf": "[Journal]\nStorage=volatile\nForwardToConsole=yes\nMaxLevelConsole=debug\n",
}


class Failure(Exception):
    """An expectation of the test is not met."""


def expect(description, actual, expected):
    if actual != expected:
        raise Failure(f"{description}: expected {expected!r}, found {actual!r}")
    print(f"ok: {description}", flush=True)


def wait_for(description, condition):
    deadline = time.monotonic() + TIMEOUT
    while not condition():
        if time.monotonic() > deadline:
            raise Failure(f"timed out waiting until {description}")
        time.sleep(0.2)


def selected(variable, choices):
    return os.environ.get(variable, "").split() or choices


def host(command):
    subprocess.run(command, shell=True, check=True)


def start_etcd(work):
    url = f"http://{HOST}:2379"
    with open(work / "etcd.log", "w") as log:
        subprocess.Popen(["etcd", "--data-dir", work / "etcd", "--listen-client-urls", url, "--advertise-client-urls", url],
                         stdout=log, stderr=log)


class Guest:
    """A machine on the bridge. `directory` is visible in the guest as /dev/test.

    The binary `vrrpd` is installed with the packaged unit, unless it is None.
    """

    init_template = INIT

    def __init__(self, work, number, vrrpd, disk=None, name=None):
        self.name = name or f"node{number}"
        self.address = f"192.0.2.{number}"
        self.directory = work / self.name
        self.process = None
        # Every system call in the guest switches between host processes, which is much faster on a single CPU.
        # cargo-nextest numbers its running tests, whose first guests would otherwise all share one CPU.
        cpus = sorted(os.sched_getaffinity(0))
        slot = int(os.environ.get("NEXTEST_TEST_GLOBAL_SLOT", "0"))
        self.cpu = cpus[(slot + number) % len(cpus)]
        (self.directory / "lib").mkdir(parents=True)
        (self.directory / "lib/modules").symlink_to("/usr/lib/uml/modules")
        init = self.directory / "init"
        init.write_text(self.init_template.format(directory=self.directory, name=self.name, address=self.address))
        init.chmod(0o755)

        for unit, text in UNITS.items():
            self.add_unit(unit, text)
        if vrrpd:
            self.add_unit("vrrpd.service", (REPOSITORY / "packaging/systemd/vrrpd.service").read_text())
            shutil.copy(vrrpd, self.add_file("/usr/sbin/vrrpd", ""))

        host(f"ip tuntap add tap{number} mode tap vnet_hdr && ip link set tap{number} master lan up")
        self.arguments = [
            "mem=512M", "umid=uml", "rootfstype=hostfs", "rootflags=/", "ro", "loglevel=3",
            f"init={init}", "con=null", "con0=null,fd:1", "systemd.show_status=no",
            # Without `gro`, the guest truncates the large TCP segments that other guests send.
            f"vec0:transport=tap,ifname=tap{number},gro=1,mac=02:00:00:00:00:{number:02x}",
        ]
        if disk:
            # `c` turns off the lock that would keep the second guest from opening the file.
            self.arguments.append(f"ubd0c={disk}")

    def add_file(self, path, text):
        """Installs a file at every boot, and returns its source on the host."""
        source = self.directory / "files" / path.lstrip("/")
        source.parent.mkdir(parents=True, exist_ok=True)
        source.write_text(text)
        return source

    def add_unit(self, name, text):
        self.add_file(f"/etc/systemd/system/{name}", text)

    def add_stop_drop_in(self):
        """Installs the drop-in that both packages ship with keepalived.service."""
        name = "zzz-vrrpd-stop.conf"
        self.add_file(f"/usr/lib/systemd/system/keepalived.service.d/{name}", (REPOSITORY / "packaging/systemd" / name).read_text())

    def power_on(self):
        """The file `power` is locked while the guest runs. Killing the process in `pid` cuts its power."""
        shutil.rmtree(self.directory / "uml", ignore_errors=True)
        # A guest is many host processes. In a PID namespace they all end with the first one.
        command = ["flock", "--no-fork", self.directory / "power", "taskset", "--cpu-list", str(self.cpu),
                   "unshare", "--pid", "--fork", "--kill-child", "sh", "-c", '"$@"; exit', "sh",
                   REPOSITORY / "tests/guest/uml_kernel.sh", self.directory, *self.arguments]
        with open(self.directory / "console.log", "a") as console:
            self.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=console, stderr=console)
        (self.directory / "pid").write_text(str(self.process.pid))

    def is_on(self):
        return self.process.poll() is None

    def wait_for_boot(self):
        def accepts_commands():
            if not self.is_on():
                raise Failure(f"{self.name} did not boot")
            with contextlib.suppress(OSError):
                return self.succeeds("true")

        wait_for(f"{self.name} has booted", accepts_commands)

    def call(self, command):
        """Runs a shell command in the guest, and returns its exit status and output."""
        with socket.create_connection((self.address, SHELL_PORT), timeout=2) as shell:
            shell.settimeout(TIMEOUT)
            shell.sendall(f"sh -c {shlex.quote(command)} < /dev/null 2>&1; printf '\\n%s' $?; exit\n".encode())
            output, _, status = shell.makefile(errors="replace").read().rpartition("\n")
        if not status.isdigit():
            raise ConnectionError(f"{self.name} closed the connection during `{command}`")
        return int(status), output.strip()

    def succeeds(self, command):
        return self.call(command)[0] == 0

    def run(self, command):
        status, output = self.call(command)
        if status != 0:
            raise Failure(f"`{command}` on {self.name} exited with status {status}: {output}")
        return output

    def has_vip(self):
        return f"{VIP}/" in self.run("ip -o address")

    def wait_for_vip(self, is_held=True):
        wait_for(f"{self.name} {'holds' if is_held else 'has released'} the VIP", lambda: self.has_vip() == is_held)


def main(test):
    """Calls `test(work, vrrpd)` in new namespaces. If it fails, the logs in `work` are kept."""
    if len(sys.argv) != 2 or os.geteuid() != 0:
        sys.exit(f"usage (as root): {sys.argv[0]} PATH_TO_VRRPD")
    if os.getpid() != 1:
        unshare = ["unshare", "--net", "--pid", "--fork", "--kill-child", "--mount-proc"]
        os.execvp(unshare[0], [*unshare, sys.executable, "-B", *sys.argv])
    os.umask(0o022)
    host(f"ip link set lo up && ip link add lan up address 02:00:00:00:00:fe type bridge mcast_snooping 0 &&"
         f"ip address add {HOST}/24 dev lan")
    work = Path(tempfile.mkdtemp(prefix="vrrpd-guests-", dir="/tmp"))
    try:
        test(work, Path(sys.argv[1]))
    except Exception:
        for console in sorted(work.glob("*/console.log")):
            print(f"== {console}", *console.read_text(errors="replace").splitlines()[-40:], sep="\n", flush=True)
        traceback.print_exc()
        sys.exit(f"FAILED; the logs are in {work}")
    shutil.rmtree(work)
    print("passed")
