"""Real PostgreSQL and Redis servers behind the TCP pair, and their clients."""

import contextlib
import shutil
import socket
import subprocess
import tempfile
from functools import partial
from pathlib import Path

from load import CONNECTION_TIMEOUT, repeat_during
from machine import host, wait_for

POSTGRESQL_SERVER = "192.0.2.11"
PASSWORD = "secret"


def answers_ping(address):
    try:
        with socket.create_connection((address, 6379), CONNECTION_TIMEOUT) as client:
            client.sendall(b"PING\r\n")
            return client.recv(7) == b"+PONG\r\n"
    except OSError:
        return False


def commands_during(action, vip):
    """Returns whether each command on a new connection was answered."""
    return repeat_during(action, {"ping": partial(answers_ping, vip)})


@contextlib.contextmanager
def process(command, **options):
    with subprocess.Popen(command, shell=True, **options) as running:
        try:
            yield running
        finally:
            running.kill()


@contextlib.contextmanager
def database(address):
    """Runs PostgreSQL or Redis, as the README of the pair requires them."""
    with tempfile.TemporaryDirectory() as directory:
        if address != POSTGRESQL_SERVER:
            with process(f"exec redis-server --bind {address} --protected-mode no --save '' --loglevel warning",
                         cwd=directory, stdout=subprocess.DEVNULL):
                wait_for("Redis answers", lambda: answers_ping(address))
                yield
            return

        programs = max(Path("/usr/lib/postgresql").glob("*/bin"))
        control = f"cd {directory}; runuser -u postgres -- {programs}/pg_ctl -D data"
        shutil.chown(directory, "postgres")
        Path(directory, "password").write_text(PASSWORD)
        host(f"""set -e; {control} init -s -o '--no-sync --auth scram-sha-256 --pwfile password'
            echo 'host all all 192.0.2.0/24 scram-sha-256' >> data/pg_hba.conf
            {control} start -s -l log -o '-h {address} -k {directory}'""")
        try:
            yield
        finally:
            host(f"{control} stop -s -m immediate")


@contextlib.contextmanager
def network_behind_nat():
    """Yields the prefix of a command that runs in a network which this host masquerades."""
    with process("exec unshare --net sh -c 'echo; exec sleep infinity'", stdout=subprocess.PIPE) as holder:
        holder.stdout.readline()
        inside = f"nsenter --target {holder.pid} --net"
        host(f"""set -e; sysctl -q net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1
            ip link add inside up type veth peer name outside netns {holder.pid}; {inside} ip link set outside up
            ip address add 10.9.0.1/24 dev inside; ip address add fd00:9::1/64 dev inside nodad
            {inside} ip address add 10.9.0.2/24 dev outside; {inside} ip address add fd00:9::2/64 dev outside nodad
            {inside} ip route add default via 10.9.0.1; {inside} ip route add default via fd00:9::1
            nft 'table inet nat {{ chain out {{ type nat hook postrouting priority 100; iifname inside masquerade
            }}; }}'""")
        yield inside
    host("nft delete table inet nat")


def waiting_clients(vip):
    """Returns the commands of clients that only wait. A listener reads its commands from an open pipe."""
    psql = f"env PGPASSWORD={PASSWORD} psql -h {vip} -U postgres"
    rows = "SELECT repeat('x', 9999), pg_sleep(0.1) FROM generate_series(1, 9999)"
    return {
        "a long query": f"{psql} -c 'SELECT pg_sleep(600)'",
        "a listener": f"{psql} -c 'LISTEN news' -f -",
        "a download": f'{psql} -c "COPY ({rows}) TO STDOUT"',
        "a subscriber": f"redis-cli -h {vip} SUBSCRIBE news",
    }
