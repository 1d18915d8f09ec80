"""A payment vendor that knows nothing of Orbit. It signs its callbacks as Standard Webhooks."""

import base64
import hmac
import json
import time
from contextlib import closing
from http.client import HTTPConnection
from urllib.parse import urlsplit


class Vendor:
    def __init__(self, callback_url: str, secret: str) -> None:
        self.settles_at_once = False
        self._url = urlsplit(callback_url)
        self._key = base64.b64decode(secret.removeprefix("whsec_"))
        self._payments: dict[str, str] = {}

    def submit(self, cents: int, idempotency_key: str) -> str:
        """Accepts a payment, and returns its id."""
        payment_id = self._payments.setdefault(idempotency_key, f"pay_{len(self._payments) + 1}")
        print(f"  vendor: accepted {payment_id} for {cents} cents")
        if self.settles_at_once:
            self.settle(payment_id)
        return payment_id

    def settle(self, payment_id: str) -> None:
        """Sends the callback. Repetitions have the same event id."""
        event_id, timestamp = f"evt_{payment_id}", str(int(time.time()))
        body = json.dumps({"type": "payment.settled", "data": {"id": payment_id, "paid": True}})
        signature = hmac.digest(self._key, f"{event_id}.{timestamp}.{body}".encode(), "sha256")
        headers = {
            "content-type": "application/json",
            "webhook-id": event_id,
            "webhook-timestamp": timestamp,
            "webhook-signature": f"v1,{base64.b64encode(signature).decode()}",
        }
        with closing(HTTPConnection(self._url.netloc, timeout=30)) as connection:
            connection.request("POST", self._url.path, body, headers)
            print(f"  vendor: the callback for {payment_id} got HTTP {connection.getresponse().status}")
