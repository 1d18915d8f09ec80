"""A compensation reverses only work that happened, and blocks work that arrives after it."""

import json

import pytest
from ledger import Ledger, original_key


def effects(path):
    return [line["answer"] for line in map(json.loads, path.read_text().splitlines()) if line["event"] == "did"]


def test_a_charge_is_refunded_once(tmp_path):
    ledger = Ledger(tmp_path / "ledger")
    ledger.once("charge", lambda: "charged")
    for _ in range(2):
        assert ledger.once("refund", lambda: "refunded", undoes="charge") == "refunded"
    assert effects(tmp_path / "ledger") == ["charged", "refunded"]


@pytest.mark.parametrize("field", ["reserved_with", "charged_with", "booked_with"])
def test_a_compensation_that_overtakes_its_task_leaves_no_effect(tmp_path, field):
    path = tmp_path / "ledger"
    Ledger(path).once("undo", lambda: "undone", undoes=original_key({field: "late"}))
    with pytest.raises(RuntimeError, match="already compensated"):
        Ledger(path).once("late", lambda: "done")
    assert effects(path) == []
