"""The delay that a failure requests."""

import math
from datetime import timedelta
from typing import Any

import pytest
from orbit_sdk import Failure, testing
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
    assert (failure.code, failure.unknown, testing.retry_after_ms(failure)) == ("A", False, 9000)


@pytest.mark.parametrize(("delay", "expected_ms"), [(None, 0), (2, 2000)])
def test_a_subclass_keeps_its_own_retry_after(delay: int | None, expected_ms: int) -> None:
    class RateLimited(Failure):
        def __init__(self) -> None:
            self.retry_after = self._retry_after = 30
            super().__init__("BUSY", retry_after=delay)

    failure = RateLimited()
    assert (result("t", failure).fail.retry_after_ms, failure.retry_after) == (expected_ms, 30)
    assert not hasattr(Failure("BUSY", retry_after=delay), "retry_after")
