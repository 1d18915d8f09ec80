"""A proxy before the webhook, with which a test sees, delays and fails the relay's requests."""

import base64
import socket
from collections.abc import Callable
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import NamedTuple

from orbit_kafka.intake import Webhook
from orbit_nodes.process import HOST
from orbit_nodes.sandbox import receive

Answer = tuple[int, str]


class Request(NamedTuple):
    partition: int
    offset: int
    key: bytes
    forward: Callable[[], Answer]
    # Closes its side of the connection before the last byte of the body.
    forward_partly: Callable[[], Answer]


class Proxy(ThreadingHTTPServer):
    request_queue_size = 128

    def __init__(self, port: int, webhook: Webhook) -> None:
        super().__init__((HOST, port), Handler)
        self.node = webhook.node
        self.url = f"http://{HOST}:{port}/hooks/{webhook.name}"
        self.requests: list[Request] = []
        # A test replaces this.
        self.answer: Callable[[Request], Answer] = lambda request: request.forward()

    def offsets(self) -> list[int]:
        return [request.offset for request in self.requests]


class Handler(BaseHTTPRequestHandler):
    server: Proxy

    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers["content-length"]))

        def forward(is_whole: bool = True) -> Answer:
            with self.server.node.connect() as connection:
                headers = {name: value for name, value in self.headers.items() if name != "Host"}
                connection.request("POST", self.path, body if is_whole else body[:-1], headers)
                if not is_whole:
                    connection.sock.shutdown(socket.SHUT_WR)
                response = receive(connection)
            return response.status, response.text

        key = base64.b64decode(self.headers.get("kafka-key", ""))
        partition, offset = int(self.headers["kafka-partition"]), int(self.headers["kafka-offset"])
        request = Request(partition, offset, key, forward, lambda: forward(is_whole=False))
        self.server.requests.append(request)
        status, text = self.server.answer(request)
        # The test may have killed the relay.
        with suppress(ConnectionError):
            self.send_response(status)
            self.send_header("content-length", str(len(text.encode())))
            self.send_header("location", self.path)
            self.end_headers()
            self.wfile.write(text.encode())

    def log_message(self, format: str, *arguments: object) -> None:
        pass
