"""Two guests share one block device and run PostgreSQL on it, through Debian's Filesystem and pgsql agents.

They have an etcd lease and fence each other with fence_ipmilan. While a client commits rows through the VIP, the database
goes through planned moves, upgrades and failures. It must never be active on both guests, and must lose no acknowledged row.

WITHOUT_FENCE=1 is the negative control: the test must then fail when vrrpd hangs. Run it through run.sh.
"""

import os
import shutil
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from bmc import start_bmc
from client import Client
from machine import HOST, VIP, Failure, Guest, expect, host, main, start_etcd, wait_for
from observer import MOUNT, POSTGRESQL, Observer, resources

BINARIES = max(Path("/usr/lib/postgresql").glob("*/bin/initdb"), key=lambda path: float(path.parts[-3])).parent

CONFIGURATION = """
global_defs {{
    script_user root
    enable_script_security
}}
vrrp_script healthy {{
    script "/usr/bin/test ! -e /run/unhealthy"
    interval 3
    timeout 30
}}
vrrp_instance db {{
    interface eth0
    state BACKUP
    nopreempt
    virtual_router_id 51
    priority {priority}
    virtual_ipaddress {{
        {vip}/24
    }}
    track_script {{
        healthy
    }}
}}
vrrp_service fs {{
    agent ocf:heartbeat:Filesystem
    params {{
        device /dev/ubda
        directory /srv/db
        fstype ext4
    }}
}}
vrrp_service postgresql {{
    agent ocf:heartbeat:pgsql
    params {{
        pgctl /usr/local/bin/pg_ctl
        psql {binaries}/psql
        pgdata /srv/db/data
        socketdir /run/postgresql
        logfile /srv/db/data/server.log
    }}
}}
vrrp_takeover db {{
    services {{
        fs
        postgresql
        address
    }}
    lease {{
        etcd http://{host}:2379
        on_store_loss release
        ttl 10
    }}{fences}
}}
"""

# Records each start, and delays it for as long as /run/hold exists.
PG_CTL = f"""#!/bin/sh
case "$*" in
*" start")
    [ ! -e /dev/test/starts ] || echo start >> /dev/test/starts
    while [ -e /run/hold ]; do sleep 0.2; done ;;
esac
exec {BINARIES}/pg_ctl "$@"
"""


def create_disk(work):
    """Returns an ext4 image with a new database cluster."""
    content = work / "content"
    content.mkdir()
    shutil.chown(content, "postgres")
    work.chmod(0o711)
    subprocess.run([BINARIES / "initdb", "--no-sync", "--no-locale", "--auth=trust", "--data-checksums", "data"],
                   cwd=content, user="postgres", group="postgres", stdout=subprocess.DEVNULL, check=True)
    with open(content / "data/postgresql.conf", "a") as settings:
        settings.write("listen_addresses = '*'\nshared_buffers = 16MB\n")
    with open(content / "data/pg_hba.conf", "a") as access:
        access.write(f"host all postgres {HOST}/32 trust\n")
    host(f"mkfs.ext4 -q -d {content} {work}/disk 256M > /dev/null")
    shutil.rmtree(content)
    return work / "disk"


class Cluster:
    def __init__(self, work, vrrpd):
        disk = create_disk(work)
        start_etcd(work)
        self.guests = self.active, self.standby = [Guest(work, number, vrrpd, disk) for number in (1, 2)]
        fences = "".join(start_bmc(guest, port) for port, guest in enumerate(self.guests, 6231))
        if os.environ.get("WITHOUT_FENCE"):
            fences = ""
        for guest, priority in zip(self.guests, (150, 100)):
            text = CONFIGURATION.format(priority=priority, vip=VIP, host=HOST, binaries=BINARIES, fences=fences)
            guest.add_file("/etc/keepalived/keepalived.conf", text).chmod(0o600)
            guest.add_file("/etc/default/vrrpd", "VRRPD_OPTIONS=--log-detail\n")
            guest.add_file("/usr/local/bin/pg_ctl", PG_CTL).chmod(0o755)
        self.observer = Observer(self.guests)
        self.client = Client()

    def wait_for(self, description, condition):
        def is_done():
            if self.observer.overlaps:
                raise Failure(f"active on both guests: {sorted(self.observer.overlaps)}")
            return condition()

        wait_for(description, is_done)

    def boot(self, guest):
        guest.power_on()
        guest.wait_for_boot()
        guest.run("systemctl start vrrpd")

    def wait_for_commits(self):
        self.wait_for(f"{self.active.name} runs the database", lambda: resources(self.active) == {MOUNT, POSTGRESQL})
        goal = len(self.client.acknowledged) + 20
        self.wait_for("the client commits rows", lambda: len(self.client.acknowledged) >= goal)
        expect(f"the database stays on {self.active.name}", resources(self.active), {MOUNT, POSTGRESQL})

    def wait_for_standby(self):
        self.wait_for(f"{self.standby.name} is BACKUP", lambda: "BACKUP" in self.standby.call("vrrpd status")[1])

    def wait_for_failover(self):
        self.active, self.standby = self.standby, self.active
        self.wait_for_commits()


def start(cluster):
    cluster.boot(cluster.active)
    cluster.wait_for_commits()
    cluster.boot(cluster.standby)


def switchover(cluster):
    cluster.active.run("vrrpd switchover db")
    cluster.wait_for_failover()


def failed_check(cluster):
    cluster.active.run("touch /run/unhealthy")
    cluster.wait_for_failover()
    cluster.standby.run("rm /run/unhealthy")


def upgrade(cluster):
    postmaster = "head -n 1 /srv/db/data/postmaster.pid"
    before = cluster.active.run(postmaster)
    for guest in cluster.guests:
        guest.run("vrrpd upgrade")
    cluster.wait_for_commits()
    expect("PostgreSQL keeps running through an upgrade", cluster.active.run(postmaster), before)


def upgrade_during_start(cluster):
    target = cluster.standby
    starts = target.directory / "starts"
    target.run("install -m 666 /dev/null /dev/test/starts && touch /run/hold")
    with ThreadPoolExecutor() as pool:
        command = pool.submit(cluster.active.run, "vrrpd switchover db")
        cluster.wait_for("PostgreSQL is starting", lambda: starts.read_text() or command.done() and command.result())
        target.run("vrrpd upgrade && rm /run/hold")
        command.result()
    cluster.wait_for_failover()
    expect("an upgrade does not repeat a start in progress", starts.read_text(), "start\n")


def hung_daemon(cluster):
    """PostgreSQL keeps running and nothing on its guest can stop it, so only fencing prevents an overlap."""
    cluster.active.run("""for pid in $(cat /sys/fs/cgroup/system.slice/vrrpd.service/cgroup.procs); do
        if [ /proc/$pid/exe -ef /usr/sbin/vrrpd ]; then kill -STOP $pid; fi
    done""")
    cluster.wait_for_failover()
    expect("the guest with the hung daemon is fenced", cluster.standby.is_on(), False)
    cluster.boot(cluster.standby)


def killed_guest(cluster):
    cluster.active.process.kill()
    cluster.wait_for_failover()
    cluster.boot(cluster.standby)


def test(work, vrrpd):
    cluster = Cluster(work, vrrpd)
    for step in start, switchover, failed_check, upgrade, upgrade_during_start, hung_daemon, killed_guest:
        print(f"== {step.__name__}", flush=True)
        step(cluster)
        expect("no healthy guest is fenced", [guest.name for guest in cluster.guests if not guest.is_on()], [])
        cluster.wait_for_standby()
        expect(f"none of {len(cluster.client.acknowledged)} acknowledged rows is lost", cluster.client.lost_rows(), [])
    observer = cluster.observer
    expect(f"no overlap in {observer.samples} samples", (observer.is_alive(), observer.overlaps), (True, set()))


main(test)
