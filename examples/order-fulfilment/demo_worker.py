"""The worker of `make demo`, built on the Python SDK.

It records every side effect in a ledger, and can stall inside a task so that the demo can kill a process there.
For a plain worker, see workers/python/examples/order_fulfilment.py.
"""

import argparse
import asyncio
import itertools
import json
import logging
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from ledger import Ledger, original_key
from orbit_sdk import Context, Failure, Worker

COUNTRIES = {"DE", "FR", "NO", "SE"}
EFFECTS: dict[str, Callable[[Any], Any]] = {
    "stock.reserve": lambda item: {"reservation": f"{item['order']}/{item['sku']}"},
    "stock.release": lambda item: {"released": f"{item['order']}/{item['sku']}"},
    "payments.charge": lambda payment: {"charge": f"charge-{payment['order']}", "cents": payment["cents"]},
    "payments.refund": lambda payment: {"refunded": payment["cents"]},
    "shipping.book": lambda parcel: {"parcel": f"parcel-{parcel['order']}"},
    "shipping.cancel": lambda parcel: {"cancelled": parcel["order"]},
    "mail.confirm": lambda mail: {"sent_to": mail["to"]},
}


@dataclass
class Shop:
    ledger: Ledger
    pace: float
    stall_file: Path

    async def handle(self, request: dict[str, Any], ctx: Context) -> Any:
        entry = {"key": ctx.idempotency_key, "order": ctx.execution_id, "step": ctx.step_id, "task": ctx.task}
        if ctx.task == "shipping.book" and request["country"] not in COUNTRIES:
            self.ledger.note("refused", **entry)
            raise Failure("DESTINATION_REFUSED", f"no parcels to {request['country']}", retryable=False)
        self.ledger.note("began", attempt=ctx.attempt, redelivery=ctx.redelivery, **entry)
        await self.pause("before", entry)
        output = self.ledger.once(effect=lambda: EFFECTS[ctx.task](request), undoes=original_key(request), **entry)
        await self.pause("after", entry)
        return output

    async def pause(self, half: str, entry: dict[str, str]) -> None:
        point = f"{entry['step']} {half}"
        if self.stall_point() == point:
            self.ledger.note("stalled", half=half, **entry)
        while self.stall_point() == point:
            await asyncio.sleep(0.02)
        await asyncio.sleep(self.pace / 2)

    def stall_point(self) -> str | None:
        try:
            return self.stall_file.read_text()
        except FileNotFoundError:
            return None


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--addresses-file", type=Path, nargs="+", required=True, help="addresses.json of each node")
    parser.add_argument("--ledger", type=Path, required=True, help="record of side effects")
    parser.add_argument("--stall-file", type=Path, required=True, help="names a point to wait at, such as 'ship after'")
    parser.add_argument("--id", help="worker id")
    parser.add_argument("--session-file", type=Path, help="keeps the session across restarts")
    parser.add_argument("--pace", type=float, default=0.2, help="seconds per task")
    options = parser.parse_args()
    logging.basicConfig(level=logging.INFO, format="%(asctime)s %(levelname)s %(message)s")

    # The demo's nodes choose new ports at each start.
    files = itertools.cycle(options.addresses_file)
    worker = Worker(
        lambda: json.loads(next(files).read_text())["grpc"], id=options.id, slots=4, session_file=options.session_file
    )
    shop = Shop(Ledger(options.ledger), options.pace, options.stall_file)
    for name in EFFECTS:
        worker.task(name)(shop.handle)
    worker.run()


if __name__ == "__main__":
    main()
