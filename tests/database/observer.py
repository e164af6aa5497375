"""Checks from the host that the shared disk is never mounted, and PostgreSQL never listens, on both guests.

It reads each guest's /proc through the management console of user-mode Linux, and connects to its own address. Both are
handled by the guest's kernel, so the observer works even if the guest's processes hang.
"""

import socket
import struct
import threading
import time

MOUNT = "the mount"
POSTGRESQL = "PostgreSQL"


def read_proc(guest, path):
    """Returns the content of a file below /proc, or "" if there is none."""
    magic, version, size = 0xCAFEBABE, 2, 512
    command = f"proc {path}".encode()
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as console:
        console.bind("")
        console.settimeout(2)
        console.sendto(struct.pack(f"III{size}s", magic, version, len(command), command), str(guest.directory / "uml/mconsole"))
        content, more = b"", True
        while more:
            reply = console.recv(12 + size)
            failed, more, length = struct.unpack_from("III", reply)
            if failed:
                return ""
            content += reply[12:12 + length].rstrip(b"\0")
        return content.decode()


def listens(guest):
    with socket.socket() as connection:
        connection.settimeout(0.5)
        # A reset takes the place of the handshake's last packet, so that PostgreSQL forks no backend for the probe.
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_QUICKACK, 0)
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        return connection.connect_ex((guest.address, 5432)) == 0


def resources(guest):
    """The resources that are active on a guest; none if it is off or does not reply."""
    try:
        # Unlike /proc/mounts, this file also shows a file system that is detached but still in use.
        active = {MOUNT: read_proc(guest, "fs/ext4/ubda/options"), POSTGRESQL: listens(guest)}
    except OSError:
        return set()
    return {resource for resource, is_active in active.items() if is_active}


class Observer(threading.Thread):
    def __init__(self, guests):
        super().__init__(daemon=True)
        self.guests = guests
        self.samples = 0
        self.overlaps = set()
        self.start()

    def run(self):
        first, second = self.guests
        while True:
            # The first guest is read before and after the second, so that a handover between two reads is no overlap.
            before, other, after = resources(first), resources(second), resources(first)
            if before & after and other:
                self.overlaps.add(f"{sorted(before & after)} on {first.name} and {sorted(other)} on {second.name}")
            self.samples += 1
            time.sleep(0.1)
