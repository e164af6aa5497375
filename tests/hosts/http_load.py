"""HTTP clients of the VIP that never retry a request, and the backend server that answers them."""

import contextlib
import http.client
import http.server
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

from load import CONNECTION_INTERVAL, CONNECTION_TIMEOUT
from machine import HOST
from reboot import connections_during

BACKEND = (HOST, 8080)
# In seconds. The downloads overlap, so several are in progress at every move of the VIP.
DOWNLOAD_TIME = 8
DOWNLOAD_INTERVAL = 1
CHUNK_COUNT = 80
CHUNK = bytes(range(256)) * 64
PAGE = b"backend"


class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        if self.path != "/download":
            self.send_header("Content-Length", str(len(PAGE)))
            self.end_headers()
            self.wfile.write(PAGE)
            return

        self.send_header("Content-Length", str(CHUNK_COUNT * len(CHUNK)))
        self.end_headers()
        for _ in range(CHUNK_COUNT):
            self.wfile.write(CHUNK)
            time.sleep(DOWNLOAD_TIME / CHUNK_COUNT)

    def log_message(self, *_):
        pass


class Server(http.server.ThreadingHTTPServer):
    request_queue_size = 256

    def handle_error(self, request, client_address):
        # A proxy that fails or gives up closes its connections.
        if not isinstance(sys.exc_info()[1], ConnectionError):
            super().handle_error(request, client_address)


@contextlib.contextmanager
def backend(address=BACKEND[0]):
    with Server((address, BACKEND[1]), Handler) as server:
        threading.Thread(target=server.serve_forever).start()
        try:
            yield
        finally:
            server.shutdown()


@dataclass
class Results:
    """For each kind of request, whether each request succeeded."""

    short: list[bool]
    downloads: list[bool]
    keep_alive: list[bool]

    def failures(self):
        return {kind: successes.count(False) for kind, successes in vars(self).items()}

    def __str__(self):
        return ", ".join(f"{kind} {successes.count(False)} of {len(successes)}"
                         for kind, successes in vars(self).items())


def connect(vip):
    return contextlib.closing(http.client.HTTPConnection(vip, 80, timeout=CONNECTION_TIMEOUT))


def get(connection, path):
    """Returns the body, or None if the request fails. After a failure or `Connection: close`, the next reconnects."""
    try:
        connection.request("GET", path)
        response = connection.getresponse()
        body = response.read()
    except (OSError, http.client.HTTPException) as error:
        print(f"GET {path} failed: {error!r}", flush=True)
        connection.close()
        return None
    return body if response.status == 200 else None


def download(vip):
    with connect(vip) as connection:
        return get(connection, "/download") == CHUNK * CHUNK_COUNT


def run_downloads(vip, stop):
    downloads = []
    with ThreadPoolExecutor(max_workers=(DOWNLOAD_TIME + CONNECTION_TIMEOUT) // DOWNLOAD_INTERVAL) as pool:
        while not stop.is_set():
            downloads.append(pool.submit(download, vip))
            stop.wait(DOWNLOAD_INTERVAL)
    return [future.result() for future in downloads]


def run_keep_alive(vip, stop):
    successes = []
    with connect(vip) as connection:
        while not stop.wait(CONNECTION_INTERVAL):
            successes.append(get(connection, "/") is not None)
    return successes


def requests_during(action, vip):
    """Runs short requests, downloads and one busy keep-alive connection until `action` returns. Needs `backend`."""
    stop = threading.Event()
    with ThreadPoolExecutor() as pool:
        downloads = pool.submit(run_downloads, vip, stop)
        keep_alive = pool.submit(run_keep_alive, vip, stop)
        try:
            connections = connections_during(action, vip)
        finally:
            stop.set()
    return Results(short=[connection.responder is not None for connection in connections],
                   downloads=downloads.result(), keep_alive=keep_alive.result())
