"""The part of systemd.py in which a master with `fast_handover` restarts while a client sends UDP requests."""

import select
import socket
import time
from concurrent.futures import ThreadPoolExecutor

from machine import VIP, Guest, expect, wait_for

RESTARTS = 20
PORT = 7000
# In seconds.
REQUEST_INTERVAL = 0.005
REPLY_TIMEOUT = 5

CONFIGURATION = """
vrrp_instance web {{
    interface eth0
    state BACKUP
    virtual_router_id 51
    priority {priority}
    advert_int 1
    @vrrpd fast_handover
    virtual_ipaddress {{
        {vip}/24
    }}
}}
"""

# A reply has the VIP as its source, so sending fails if the VIP was removed after the request arrived.
SERVER = """#!/usr/bin/python3
import contextlib, socket
server = socket.socket(fileno=3)
while True:
    request, client = server.recvfrom(64)
    with contextlib.suppress(OSError):
        server.sendto(request, client)
"""


def lost_requests(action):
    """Sends numbered requests to the VIP while `action` runs, and returns the numbers that get no reply."""
    unanswered = set()
    with socket.socket(type=socket.SOCK_DGRAM) as client, ThreadPoolExecutor() as pool:
        running = pool.submit(action)
        number = 0
        while not running.done():
            next_request = time.monotonic() + REQUEST_INTERVAL
            number += 1
            client.sendto(str(number).encode(), (VIP, PORT))
            unanswered.add(number)
            while select.select([client], [], [], max(0, next_request - time.monotonic()))[0]:
                unanswered.discard(int(client.recv(64)))
        running.result()

        while unanswered and select.select([client], [], [], REPLY_TIMEOUT)[0]:
            unanswered.discard(int(client.recv(64)))
    print(f"{len(unanswered)} of {number} requests were lost", flush=True)
    return sorted(unanswered)


def create_guest(work, number, vrrpd, priority):
    guest = Guest(work, number, vrrpd)
    guest.add_file("/etc/keepalived/keepalived.conf", CONFIGURATION.format(priority=priority, vip=VIP))
    guest.add_file("/usr/local/bin/echo-server", SERVER).chmod(0o755)
    guest.add_unit("echo.socket", f"[Socket]\nListenDatagram={VIP}:{PORT}\nFreeBind=yes\n")
    guest.add_unit("echo.service", "[Service]\nExecStart=echo-server\n")
    # The host reads this log, because polling with commands would delay vrrpd on the guest's only CPU.
    guest.add_unit("addresses.service",
                   "[Service]\nExecStart=ip -4 -oneline monitor address\nStandardOutput=append:/dev/test/addresses\n")
    (guest.directory / "addresses").touch()
    return guest


def vip_changes(guest):
    lines = (guest.directory / "addresses").read_text().splitlines()
    return ["removed" if line.startswith("Deleted") else "added" for line in lines if f" {VIP}/" in line]


def restart(master, backup, times):
    for _ in range(times):
        expected = [vip_changes(master) + ["removed", "added"], vip_changes(backup) + ["added", "removed"]]
        master.run("systemctl restart vrrpd")
        wait_for("the VIP has moved to the backup and back", lambda: [vip_changes(master), vip_changes(backup)] == expected)


def start(master, backup):
    for guest in master, backup:
        guest.power_on()
    for guest in master, backup:
        guest.wait_for_boot()
        guest.run("systemctl start addresses echo.socket echo.service")
    master.run("systemctl start vrrpd")
    wait_for("the master has the VIP", lambda: vip_changes(master) == ["added"])
    backup.run("systemctl start vrrpd")


def test_restarts(work, vrrpd):
    master = create_guest(work, 2, vrrpd, priority=150)
    backup = create_guest(work, 3, vrrpd, priority=100)
    start(master, backup)

    lost = lost_requests(lambda: restart(master, backup, times=RESTARTS))
    expect(f"{RESTARTS} restarts with fast_handover lose no request", lost, [])

    for guest in master, backup:
        guest.run("sed -i /fast_handover/d /etc/keepalived/keepalived.conf && systemctl reload vrrpd")
    lost = lost_requests(lambda: restart(master, backup, times=1))
    expect("a restart without fast_handover loses requests", bool(lost), True)
