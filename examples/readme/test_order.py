"""The README's function must never both ship and refund an order."""

from orbit_sdk.testing import run_case
from order import order

MOCKS = {"payments.charge": {"output": "receipt"}, "parcels.ship": {"output": "parcel"}}


def reviewed(approved):
    signals = [{"at": "1h", "name": "approved", "payload": approved}]
    return {"input": {"id": "o-1", "cents": 200_000}, "mocks": MOCKS, "signals": signals}


def test_no_failure_or_cancel_causes_a_partial_rollback():
    run_case(order, reviewed(True) | {"expect": {"status": "completed", "output": "parcel"}}, explore=True)


def test_rejected_order_is_refunded_and_not_shipped():
    calls = {"payments.refund": 1, "parcels.ship": 0}
    run_case(order, reviewed(False) | {"expect": {"status": "failed", "error": "REJECTED", "calls": calls}})
