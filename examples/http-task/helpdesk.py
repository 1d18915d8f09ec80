"""A mock helpdesk on loopback, for ticket.yaml. It opens one ticket per key, and fails its first response to each."""

import json
from http.server import BaseHTTPRequestHandler, HTTPServer

tickets: dict[str, dict[str, object]] = {}


class Helpdesk(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        request = json.loads(self.rfile.read(int(self.headers["content-length"])))
        key = self.headers["idempotency-key"]
        status = 201 if key in tickets else 502
        ticket = tickets.setdefault(key, {"number": len(tickets) + 1, "title": request["title"]})
        self.send_response(status)
        self.send_header("content-type", "application/json")
        self.end_headers()
        self.wfile.write(json.dumps(ticket if status == 201 else {"error": "bad gateway"}).encode())

    def log_message(self, format: str, *arguments: object) -> None:
        """Keeps the reader's terminal quiet."""


if __name__ == "__main__":
    with HTTPServer(("127.0.0.1", 8099), Helpdesk) as server:
        print("Serving the helpdesk on http://127.0.0.1:8099", flush=True)
        server.serve_forever()
