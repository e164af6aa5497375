"""An HTTP server on the test's host, for the health checks of the guests."""

import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from machine import HOST


class RealServer(BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.end_headers()
        self.wfile.write(b"in service")

    def log_message(self, *_):
        pass


def start_real_server(port):
    threading.Thread(target=ThreadingHTTPServer((HOST, port), RealServer).serve_forever, daemon=True).start()
