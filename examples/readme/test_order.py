"""The README's function must never both ship and refund an order."""

from orbit_sdk.testing import run_case
from order import checkout

MOCKS = {"payments.charge": {"output": "receipt"}, "parcels.ship": {"output": "parcel"}}


def reviewed(approved):
    signals = [{"at": "1h", "name": "approved", "payload": approved}]
    return {"input": {"id": "o-1", "cents": 200_000}, "mocks": MOCKS, "signals": signals}


def test_no_failure_or_cancel_causes_a_partial_rollback():
    run_case(checkout, reviewed(True) | {"expect": {"status": "completed", "output": "parcel"}}, explore=True)


def test_rejected_order_is_refunded_and_not_shipped():
    calls = {"payments.refund": 1, "parcels.ship": 0}
    run_case(checkout, reviewed(False) | {"expect": {"status": "failed", "error": "REJECTED", "calls": calls}})


def test_refund_that_keeps_failing_waits_for_an_operator():
    mocks = MOCKS | {"payments.refund": {"error": {"code": "BANK_DOWN"}}}
    expect = {"status": "running", "includes": ["StepSuspended compensate:main.charge@1 BANK_DOWN"]}
    run_case(checkout, reviewed(False) | {"mocks": mocks, "until": "30d", "expect": expect})
