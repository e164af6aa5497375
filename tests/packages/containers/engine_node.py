"""A node for container engines and the kubelet. Its user namespace protects the host's sysctls and cgroups from them."""

import os
import re
import subprocess
from pathlib import Path

from machine import REPOSITORY, VIP, Failure, host
from node import Node

VERSION = re.search(r'^version = "(.*)"', (REPOSITORY / "Cargo.toml").read_text(), re.MULTILINE)[1]
MINIMAL_IMAGE = f"localhost/vrrpd:{VERSION}"
SHELL_IMAGE = f"{MINIMAL_IMAGE}-shell"
# The host's UID and GID of the nodes' root, who owns $ROOTFS.
ROOT_ID = 100000

# Replaces the script of tests/hosts, which needs the host's root for its devices and for /sys.
INIT = """
mount -t tmpfs tmpfs overlay
root=overlay/root
mkdir overlay/{upper,work,root}
mount -t overlay -o userxattr,lowerdir=../../root,upperdir=overlay/upper,workdir=overlay/work overlay $root
for path in dev run var/lib; do mount -t tmpfs -o mode=755 tmpfs $root/$path; done
mkdir -p $root/{shared,dev/shm,etc/keepalived}
mount --bind ../../shared $root/shared
mount -t proc proc $root/proc
mount --rbind /sys $root/sys
for device in /dev/{null,zero,full,random,urandom,tty}; do
    touch $root$device
    mount --bind $device $root$device
done
tr -d - < /proc/sys/kernel/random/uuid > $root/etc/machine-id
: > $root/etc/resolv.conf
echo 127.0.0.1 localhost > $root/etc/hosts
pivot_root $root $root/mnt
cd /
umount -l /mnt
mount --make-rshared /
ip link set lo up
echo ready
read -r _
"""

CONTAINERD = """
version = 2
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "localhost/pause:1"
disable_cgroup = true
disable_apparmor = true
restrict_oom_score_adj = true
"""

PODMAN = """
[containers]
cgroups = "disabled"
netns = "host"
default_ulimits = []
[engine]
cgroup_manager = "cgroupfs"
events_logger = "file"
"""


def replace(text, old, new):
    """Unlike str.replace, fails if an example no longer has the text that a scenario changes."""
    if old not in text:
        raise Failure(f"{old!r} is not in:\n{text}")
    return text.replace(old, new)


class Site:
    """What all nodes have in common: the user namespace, the root, and a directory that they see as /shared."""

    def __init__(self, work):
        self.shared = work / "shared"
        self.shared.mkdir()
        os.chown(self.shared, ROOT_ID, ROOT_ID)
        work.chmod(0o711)
        self.root = work / "root"
        self.root.mkdir()
        subprocess.run(["mount", "--bind", "--read-only", os.environ["ROOTFS"], self.root], check=True)

        self.owner = subprocess.Popen(["unshare", "--user", "sh", "-c", "echo; read -r _"],
                                      stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self.owner.stdout.readline()
        for name in "uid_map", "gid_map":
            Path(f"/proc/{self.owner.pid}/{name}").write_text(f"0 {ROOT_ID} 65536")

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.owner.communicate()
        host(f"umount --lazy {self.root}")


class EngineNode(Node):
    def __init__(self, site, work, number):
        super().__init__(work, number, vrrpd="", init=INIT, prefix=["nsenter", f"--target={site.owner.pid}", "--user"])
        self.address = self.ipv4.split("/")[0]
        self.run(f"hostname {self.name}; ip link set eth0 up; ip address add {self.ipv4} dev eth0")
        self.write("/etc/containers/containers.conf", PODMAN)

    def has_vip(self):
        return f" {VIP}/" in self.run("ip -oneline address")

    def start_containerd(self):
        self.write("/etc/containerd/config.toml", CONTAINERD)
        self.start("containerd", "containerd")
        self.wait_for("ctr version")

    def start_docker(self):
        # In rootless mode, Docker works without cgroups.
        self.start("docker", "env HOME=/root XDG_RUNTIME_DIR=/run dockerd --rootless --data-root /var/lib/docker "
                             "--bridge none --iptables=false --ip6tables=false")
        self.wait_for("docker version")

    def kill_container(self):
        """Kills process 1 of vrrpd's container, which ends the others before they can clean up."""
        self.run("kill -KILL $(pgrep --oldest --full '^/usr/sbin/vrrpd --dont-fork')")
