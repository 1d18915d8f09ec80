"""A mock exchange-rate API on loopback, for http.yaml."""

import json
from http.server import BaseHTTPRequestHandler, HTTPServer

RATES = {"/v2/SEK": 11.2, "/v2/USD": 1.08}


class Rates(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        if self.headers["authorization"] != "Bearer demo":
            self.reply(401, {"error": "wrong token"})
        elif self.path in RATES:
            self.reply(200, {"rate": RATES[self.path]})
        else:
            self.reply(404, {"error": "no such currency"})

    def reply(self, status: int, body: object) -> None:
        self.send_response(status)
        self.send_header("content-type", "application/json")
        self.end_headers()
        self.wfile.write(json.dumps(body).encode())


if __name__ == "__main__":
    with HTTPServer(("127.0.0.1", 8099), Rates) as server:
        print("Serving rates on http://127.0.0.1:8099", flush=True)
        server.serve_forever()
