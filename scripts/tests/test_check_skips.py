"""`ci/check-skips` finds tests that nothing runs."""

import json
import subprocess
import sys
from pathlib import Path

import pytest

SCRIPT = Path(__file__).parents[2] / "ci/check-skips"


def listing(selected):
    cases = {
        name: {"ignored": name == "ignored", "filter-match": {"status": "matches" if name in selected else "mismatch"}}
        for name in ("fast", "slow", "ignored")
    }
    return json.dumps({"rust-suites": {"crate": {"binary-id": "crate", "testcases": cases}}})


@pytest.mark.parametrize(
    ("skips", "status", "message"),
    [
        ({"ignored": "why", "slow": "make long PART=moves"}, 0, "2 tests are skipped"),
        ({"ignored": "why"}, 1, "crate slow is not run"),
        ({"slow": "PART=moves"}, 1, "crate ignored is not run"),
        ({"ignored": "why", "slow": "too slow"}, 1, "no part selects crate slow"),
        ({"ignored": "why", "slow": "PART=roll"}, 1, "no part selects crate slow"),
        ({"ignored": "why", "slow": "PART=moves", "fast": "PART=roll"}, 1, "crate fast is run"),
    ],
)
def test_unselected_test_needs_a_long_suite_that_selects_it(tmp_path, skips, status, message):
    files = {
        "all": listing({"fast", "slow"}),
        "skips": "".join(f"crate {test}: {reason}\n" for test, reason in skips.items()),
        "parts": listing({"fast"}),
        "moves": listing({"slow"}),
        "roll": listing({"fast"}),
    }
    for name, text in files.items():
        (tmp_path / name).write_text(text)
    run = subprocess.run([sys.executable, SCRIPT, *files], cwd=tmp_path, capture_output=True, text=True, check=False)
    assert run.returncode == status
    assert message in run.stdout
