"""DNS clients of the VIP that never repeat a query, and the upstream resolvers that answer every name."""

import contextlib
import socket
import socketserver
import struct
import threading
from functools import partial

from load import CONNECTION_TIMEOUT, repeat_during

HEADER = struct.Struct("!6H")
LENGTH = struct.Struct("!H")
RECURSION_DESIRED = 0x0100
RESPONSE = 0x8180
TYPE_A = 1
CLASS_IN = 1
# One A record for the name in the question, with a TTL of an hour.
ADDRESS = socket.inet_aton("198.51.100.1")
ANSWER = struct.pack("!3HIH", 0xC00C, TYPE_A, CLASS_IN, 3600, len(ADDRESS)) + ADDRESS


class Handler(socketserver.BaseRequestHandler):
    def handle(self):
        query, server = self.request
        question_end = query.index(b"\0", HEADER.size) + 5
        question = query[HEADER.size:question_end]
        answers = [ANSWER] if question.endswith(struct.pack("!2H", TYPE_A, CLASS_IN)) else []
        header = HEADER.pack(HEADER.unpack_from(query)[0], RESPONSE, 1, len(answers), 0, 0)
        server.sendto(b"".join([header, question, *answers]), self.client_address)


@contextlib.contextmanager
def upstream_resolver(address):
    with socketserver.UDPServer((address, 53), Handler) as server:
        threading.Thread(target=server.serve_forever).start()
        try:
            yield
        finally:
            server.shutdown()


def encode_query(name):
    labels = b"".join(bytes([len(label)]) + label.encode() for label in name.split("."))
    return HEADER.pack(1, RECURSION_DESIRED, 1, 0, 0, 0) + labels + struct.pack("!B2H", 0, TYPE_A, CLASS_IN)


def resolves_over_udp(vip, name="www.example.org"):
    """A connected socket discards a reply from another address, as a resolver library does."""
    with socket.socket(socket.AF_INET6 if ":" in vip else socket.AF_INET, socket.SOCK_DGRAM) as client:
        client.settimeout(CONNECTION_TIMEOUT)
        try:
            client.connect((vip, 53))
            client.send(encode_query(name))
            return ADDRESS in client.recv(512)
        except OSError:
            return False


def resolves_over_tcp(vip, name="www.example.org"):
    query = encode_query(name)
    try:
        with socket.create_connection((vip, 53), CONNECTION_TIMEOUT) as client:
            client.sendall(LENGTH.pack(len(query)) + query)
            return ADDRESS in client.recv(512)
    except OSError:
        return False


def resolves_without_cache(vip):
    return resolves_over_udp(vip, "www.example.com")


def queries_during(action, vip):
    """Returns, for each kind of query, whether each query was answered."""
    requests = {"udp": partial(resolves_over_udp, vip), "tcp": partial(resolves_over_tcp, vip)}
    return repeat_during(action, requests)
