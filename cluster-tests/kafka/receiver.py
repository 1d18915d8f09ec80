"""A service outside Orbit, which verifies each request with the reference library of Standard Webhooks."""

import json
from collections.abc import Callable
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from orbit_kafka.intake import SECRET
from orbit_kafka.output import Event
from orbit_nodes.process import HOST
from standardwebhooks.webhooks import Webhook, WebhookVerificationError


class Receiver(ThreadingHTTPServer):
    request_queue_size = 128

    def __init__(self, port: int) -> None:
        super().__init__((HOST, port), Handler)
        self.url = f"http://{HOST}:{port}/events"
        self.secret = SECRET
        # All verified requests, and those that got a success.
        self.attempts: list[Event] = []
        self.accepted: list[Event] = []
        self.headers: dict[str, str] = {}
        # A test replaces this. It returns the status.
        self.answer: Callable[[Event], int] = lambda event: 204


class Handler(BaseHTTPRequestHandler):
    server: Receiver

    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers["content-length"]))
        try:
            event = Webhook(self.server.secret).verify(body, dict(self.headers.items()))
        except WebhookVerificationError:
            self.respond(400)
            return
        self.server.headers = {name.lower(): value for name, value in self.headers.items()}
        self.server.attempts.append(event)
        status = self.server.answer(event)
        if status < 300:
            self.server.accepted.append(event)
        self.respond(status)

    def respond(self, status: int) -> None:
        # This code has another meaning in an answer of Orbit.
        body = json.dumps({"error": {"code": "INVALID_REQUEST"}}).encode() if status == 400 else b""
        # The test may have killed the relay.
        with suppress(ConnectionError):
            self.send_response(status)
            self.send_header("content-length", str(len(body)))
            self.send_header("location", self.path)
            self.end_headers()
            self.wfile.write(body)

    def log_message(self, format: str, *arguments: object) -> None:
        pass
