"""The delay that a failure requests."""

import math
from datetime import timedelta
from typing import Any

import pytest
from orbit_sdk import Failure
from orbit_sdk._failures import declared
from orbit_sdk._messages import result


@pytest.mark.parametrize(
    ("delay", "expected_ms"),
    [(1.5, 1500), (timedelta(minutes=2), 120_000), ("7", 7000), (math.inf, 2**53), (-1, 0), (math.nan, 0), ("soon", 0)],
)
def test_any_delay_keeps_the_failure(delay: Any, expected_ms: int) -> None:
    fail = result("t", Failure("BUSY", retry_after=delay)).fail
    assert (fail.error_code, fail.retry_after_ms) == ("BUSY", expected_ms)


def test_a_group_has_its_longest_delay() -> None:
    failure = declared(ExceptionGroup("", [Failure("A", retry_after=1), Failure("B", retry_after=9), Failure("C")]))
    assert (failure.code, failure.unknown, failure.retry_after) == ("A", False, 9)


def test_a_subclass_may_have_a_read_only_delay() -> None:
    class Busy(Failure):
        retry_after = property(lambda _: 3)

    assert result("t", Busy("BUSY")).fail.retry_after_ms == 3000
