"""The outside world on one loopback port: an OTLP collector, and an echo service for the HTTP task."""

import threading
from collections import Counter
from contextlib import ExitStack, suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

OTLP_SIGNALS = ("traces", "metrics", "logs")


class Services(ThreadingHTTPServer):
    request_queue_size = 128

    def __init__(self, cleanup: ExitStack) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.address = f"127.0.0.1:{self.server_port}"
        self.requests: Counter[str] = Counter()
        threading.Thread(target=self.serve_forever, daemon=True).start()
        cleanup.callback(self.shutdown)


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: Services

    def handle(self) -> None:
        with suppress(ConnectionError):  # The node was killed.
            super().handle()

    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers.get("content-length", 0)))
        self.server.requests[self.path] += 1
        reply, kind = (body, "json") if self.path == "/echo" else (b"", "x-protobuf")
        self.send_response(200)
        self.send_header("content-type", f"application/{kind}")
        self.send_header("content-length", str(len(reply)))
        self.end_headers()
        self.wfile.write(reply)

    def log_message(self, format: str, *args: Any) -> None:
        pass
