"""A running pair upgrades from the last release with apt, and rolls back, without losing a ping. Run it through run.sh.

On $DISK, /srv/old and /srv/new each have the packages and a copy of their binary. Their version numbers may be equal.
"""

import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

from disk_guest import DiskGuest
from machine import OBSERVATION_TIME, VIP, expect, main, wait_for

PACKAGES_OF_UNIT = {"vrrpd.service": "./vrrpd_*.deb", "keepalived.service": "./vrrpd_*.deb ./vrrpd-keepalived_*.deb"}
PING_INTERVAL = 0.01

CONFIGURATION = """
vrrp_instance web {{
    interface eth0
    virtual_router_id 51
    priority {priority}
    virtual_ipaddress {{
        {vip}/24
    }}
}}
"""


def vip_answers():
    """The timeout is long, so that a reply from a slow guest does not count as lost."""
    return subprocess.run(["ping", "-n", "-c", "1", "-W", "5", VIP], stdout=subprocess.DEVNULL).returncode == 0


class Service:
    """The daemon under one unit on one guest."""

    def __init__(self, guest, unit):
        self.guest = guest
        self.unit = unit

    def install(self, age):
        output = self.guest.run(f"cd /srv/{age} && DEBIAN_FRONTEND=noninteractive apt-get install -qq --reinstall "
                                f"--allow-downgrades -o Dpkg::Use-Pty=0 {PACKAGES_OF_UNIT[self.unit]}")
        # The installation succeeds even if the daemon rejects the binary. The output then has the reason.
        print(output, flush=True)

    def pid(self):
        return self.guest.run(f"systemctl show --property MainPID --value {self.unit}")

    def runs(self, age):
        """Whether the main process and its children all run the binary of these packages."""
        pid = self.pid()
        return self.guest.succeeds(f"for pid in {pid} $(pgrep -P {pid}); do cmp /proc/$pid/exe /srv/{age}/vrrpd || exit; done")

    def start(self, role):
        self.install("old")
        self.guest.run(f"systemctl start {self.unit} && vrrpd wait web {role}")
        expect(f"{self.guest.name} runs the old binary", (self.runs("old"), self.runs("new")), (True, False))

    def switch_to(self, age):
        self.install(age)
        wait_for(f"{self.guest.name} runs the {age} binary", lambda: self.runs(age))
        time.sleep(OBSERVATION_TIME)

    def state(self):
        """Returns what an upgrade must not change. The journal reveals even a brief change of the role."""
        # A backup logs its state again after an upgrade.
        changes = self.guest.run(f"journalctl --sync && journalctl -o cat -u {self.unit} | grep -o 'Entering .* STATE' | uniq")
        assert changes, f"the journal of {self.unit} has no state change"
        return {"pid": self.pid(), "has_vip": self.guest.has_vip(), "state_changes": changes}


def switch_pair(master, backup, age):
    """Follows docs/guides/maintenance.md: the backup first, and then the master."""
    before = master.state(), backup.state()
    for service, role in (backup, "backup"), (master, "master"):
        service.switch_to(age)
        service.guest.run(f"vrrpd wait web {role}")
        expect(f"the {role} runs the {age} binary, and the PIDs and roles stay", (master.state(), backup.state()), before)


def switch_while_pinging(master, backup, age):
    sent = answered = 0
    with ThreadPoolExecutor() as pool:
        switch = pool.submit(switch_pair, master, backup, age)
        while not switch.done():
            sent += 1
            answered += vip_answers()
            time.sleep(PING_INTERVAL)
    switch.result()
    expect(f"all {sent} pings are answered", answered, sent)


def test_unit(guests, unit):
    print(f"## {unit}", flush=True)
    master, backup = [Service(guest, unit) for guest in guests]
    master.start("master")
    backup.start("backup")
    wait_for("the VIP answers", vip_answers)
    expect("only the master holds the VIP", [guest.has_vip() for guest in guests], [True, False])

    switch_while_pinging(master, backup, "new")
    switch_while_pinging(master, backup, "old")

    master.guest.run(f"systemctl stop {unit}")
    backup.guest.wait_for_vip()
    wait_for("the VIP answers after a failover", vip_answers)
    backup.guest.run(f"systemctl stop {unit}")
    expect("without a daemon, a ping is lost", vip_answers(), False)


def test(work, _vrrpd):
    guests = [DiskGuest(work, 1), DiskGuest(work, 2)]
    for guest, priority in zip(guests, (150, 100)):
        guest.add_file("/etc/keepalived/keepalived.conf", CONFIGURATION.format(priority=priority, vip=VIP))
        guest.power_on()
    for guest in guests:
        guest.wait_for_boot()
    for unit in PACKAGES_OF_UNIT:
        test_unit(guests, unit)


if __name__ == "__main__":
    main(test)
