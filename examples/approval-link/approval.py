"""Asks for the approval of a refund with a link, on a throwaway node."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from threading import Event, Thread
from urllib.parse import parse_qsl, urlencode, urlsplit

from orbit_sdk import Context, OrbitError, SyncClient, Worker
from orbit_sdk.testing import DevNode

FORM = """<form method="post"><h1>Approve the refund?</h1>
<button name="approved" value="1">Approve</button> <button name="approved" value="0">Reject</button></form>"""
DECISIONS = {b"approved=1": True, b"approved=0": False}


def refund_worker(site_url: str, send_mail: Callable[[str], None]) -> Worker:
    worker = Worker(slots=1)  # An open approval occupies no slot.

    @worker.task("approval.request", version="1.0.0")
    async def request_approval(request: dict[str, str], ctx: Context) -> object:
        query = urlencode({"token": await ctx.completion_token()})
        send_mail(f"To {request['to']}: {request['question']} {site_url}/?{query}")
        return ctx.defer()

    @worker.task("refunds.pay", version="1.0.0")
    async def pay(refund: dict[str, int]) -> None:
        print(f"Refunded {refund['cents']} cents.")

    return worker


def decide(orbit: SyncClient, token: str, approved: bool) -> tuple[int, str]:
    """Completes the task, and returns the status and text of the page."""
    try:
        result = orbit.complete_deferred(token, {"approved": approved})
    except OrbitError as error:
        if error.code in ("NOT_FOUND", "INVALID_REQUEST"):
            return 404, "This link is not valid."
        return 503, "Please try again."
    if not result.accepted:
        return 409, "This link has expired or was already used."
    return 200, "Approved." if approved else "Rejected."


def approval_site(orbit: SyncClient) -> ThreadingHTTPServer:
    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            # Mail scanners and link previews open links, so a GET must not decide anything.
            self.respond(200, FORM)

        def do_POST(self) -> None:
            token = dict(parse_qsl(urlsplit(self.path).query)).get("token", "")
            length = self.headers.get("content-length", "")
            approved = DECISIONS.get(self.rfile.read(min(int(length), 100) if length.isdecimal() else 0))
            if approved is None:
                self.respond(400, FORM)
            else:
                self.respond(*decide(orbit, token, approved))

        def respond(self, status: int, html: str) -> None:
            self.send_response(status)
            self.send_header("content-type", "text/html; charset=utf-8")
            self.send_header("referrer-policy", "no-referrer")
            self.end_headers()
            self.wfile.write(f'<!doctype html><html lang="en"><title>Refund</title>{html}'.encode())

        def log_message(self, format: str, *args: object) -> None:
            """Logs nothing, because the URL contains the token."""

    return ThreadingHTTPServer(("127.0.0.1", 0), Handler)


@contextmanager
def serve(send_mail: Callable[[str], None]) -> Iterator[SyncClient]:
    """Runs the node, the worker and the site."""
    with DevNode() as node, SyncClient(node.address) as orbit, approval_site(orbit) as site:
        orbit.deploy(Path(__file__).with_name("refund.yaml").read_text())
        node.run(refund_worker(f"http://127.0.0.1:{site.server_port}", send_mail))
        Thread(target=site.serve_forever, daemon=True).start()
        try:
            yield orbit
        finally:
            site.shutdown()


if __name__ == "__main__":
    with suppress(KeyboardInterrupt), serve(send_mail=print) as client:
        print(client.start("refund", {"cents": 900, "approver": "eve@example.com"}).result())
        print("Try the link again, or stop with Ctrl-C.")
        Event().wait()
