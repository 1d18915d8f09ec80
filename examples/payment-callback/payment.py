"""Takes two payments on a throwaway node, from a vendor that calls back late, early and twice."""

import json
import os
import subprocess
from pathlib import Path

from mock_vendor import Vendor
from orbit_sdk import Context, SyncClient, Worker
from orbit_sdk.testing import DevNode

WEBHOOK = [
    "--workflow=payment",
    "--signal=settled",
    "--filter=body.type == 'payment.settled'",
    "--key=body.data.id",
    "--payload=body.data",
]


def shop_worker(vendor: Vendor) -> Worker:
    worker = Worker()

    @worker.task("vendor.submit", version="1.0.0")
    def submit(payment: dict[str, int], ctx: Context) -> dict[str, str]:
        return {"payment_id": vendor.submit(payment["cents"], ctx.idempotency_key)}

    @worker.task("orders.ship", version="1.0.0")
    def ship(shipment: dict[str, str]) -> None:
        print(f"  shop: shipped {shipment['order']}")

    return worker


def cli(node: DevNode, *arguments: str) -> str:
    command = [os.environ.get("ORBIT_BIN", "orbit"), *arguments, "--address", f"http://{node.http_address}"]
    return subprocess.check_output(command, text=True)


def main() -> None:
    with DevNode() as node, SyncClient(node.address) as orbit:
        orbit.deploy(Path(__file__).with_name("payment.yaml").read_text())
        webhook = json.loads(cli(node, "webhook", "create", "vendor", *WEBHOOK, "--output=json"))
        url = f"http://{node.http_address}{webhook['path']}"
        vendor = Vendor(url, webhook["secret"])
        node.run(shop_worker(vendor))

        print("The callback arrives while the workflow waits:")
        order = orbit.start("payment", {"cents": 500}, id="order-1")
        payment_id = order.query("payment_id", wait=30)
        vendor.settle(payment_id)
        order.result(timeout=30)

        print("The vendor repeats it:")
        vendor.settle(payment_id)

        print("The callback arrives before the workflow knows the payment id:")
        vendor.settles_at_once = True
        orbit.start("payment", {"cents": 700}, id="order-2").result(timeout=30)

        print("The callback is signed with the wrong secret:")
        Vendor(url, "whsec_d3Jvbmc=").settle("pay_3")

        print("\n" + cli(node, "webhook", "deliveries", "vendor"), end="")


if __name__ == "__main__":
    main()
