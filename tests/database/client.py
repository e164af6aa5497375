"""A client that commits numbered rows through the VIP and remembers which commits were acknowledged."""

import contextlib
import itertools
import threading
import time

import psycopg2
from machine import VIP


def connect():
    # A guest that loses power sends no reset, so the timeouts have to end the connection.
    connection = psycopg2.connect(host=VIP, user="postgres", sslmode="disable", connect_timeout=20, tcp_user_timeout=5000,
                                  keepalives_idle=1, keepalives_interval=1)
    connection.autocommit = True
    return contextlib.closing(connection)


class Client(threading.Thread):
    def __init__(self):
        super().__init__(daemon=True)
        self.acknowledged = []
        self.start()

    def run(self):
        numbers = itertools.count()
        while True:
            with contextlib.suppress(psycopg2.Error), connect() as connection:
                cursor = connection.cursor()
                cursor.execute("CREATE TABLE IF NOT EXISTS ledger (number integer PRIMARY KEY)")
                for number in numbers:
                    cursor.execute("INSERT INTO ledger VALUES (%s)", [number])
                    self.acknowledged.append(number)
                    time.sleep(0.02)
            time.sleep(0.2)

    def lost_rows(self):
        acknowledged = set(self.acknowledged)
        with connect() as connection:
            cursor = connection.cursor()
            cursor.execute("SELECT number FROM ledger")
            return sorted(acknowledged - {number for number, in cursor})
