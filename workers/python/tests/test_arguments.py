"""Filter values, times and durations that a client or a handler could misread."""

import logging
import math
import time
import uuid
import warnings
from datetime import UTC, date, datetime, timedelta
from decimal import Decimal
from enum import Enum

import pytest
from orbit_sdk import Client, Failure, Interceptor, SyncClient, api, testing

TIME = datetime(2027, 1, 3, 10, 34, 7, tzinfo=UTC)
NAIVE = TIME.astimezone().replace(tzinfo=None)


class Plan(Enum):
    GOLD = "gold"


class Sent(Exception):
    """Carries a request, in place of sending it."""


class Capture(Interceptor):
    async def intercept_call(self, call, proceed):
        raise Sent(call.request)


@pytest.fixture
def client():
    with SyncClient("127.0.0.1:1", interceptors=[Capture()]) as client:
        yield client


def sent(call, *arguments, **options):
    with pytest.raises(Sent) as raised:
        call(*arguments, **options)
    return raised.value.args[0]


@pytest.mark.parametrize("value", [[["a"]], ["a", None], {"gt": 1}, None, math.nan, object()])
def test_an_attribute_value_must_be_a_scalar(client, value):
    for call in (client.count_executions, client.list_page):
        with pytest.raises(TypeError, match="the attribute 'plan' takes one string, number, boolean or datetime"):
            call(attributes={"plan": value})


@pytest.mark.parametrize(
    ("value", "text"),
    [
        ('"a"', '"a"'),
        (True, "true"),
        (1.5, "1.5"),
        (2**64 - 1, "18446744073709551615"),
        (TIME, "2027-01-03T10:34:07+00:00"),
        (Plan.GOLD, "gold"),
        (uuid.UUID(int=1), "00000000-0000-0000-0000-000000000001"),
        (Decimal("1.50"), "1.50"),
        (date(2027, 1, 3), "2027-01-03"),
    ],
)
def test_an_attribute_value_is_sent_without_added_quotes(client, value, text):
    assert sent(client.count_executions, attributes={"plan": value}).filter.attributes["plan"] == text


TIMES = {
    "since": lambda client, value: client.list_page(since=value),
    "until": lambda client, value: client.count_executions(until=value),
    "start_at": lambda client, value: client.start("w", start_at=value),
    "since of a backfill": lambda client, value: client.schedule("s").backfill(value, TIME),
    "until of a backfill": lambda client, value: client.schedule("s").backfill(TIME, value),
}
ATTRIBUTE = {"the attribute 'due'": lambda client, value: client.count_executions(attributes={"due": value})}


@pytest.mark.parametrize("name", TIMES | ATTRIBUTE)
def test_a_naive_datetime_is_local_time_with_a_warning(client, name):
    call = (TIMES | ATTRIBUTE)[name]
    with warnings.catch_warnings(action="error", category=RuntimeWarning):
        expected = sent(call, client, TIME)
    with pytest.warns(RuntimeWarning, match=f"{name} has no time zone"):
        request = sent(call, client, NAIVE)
    if name == "start_at":
        request.execution_id = expected.execution_id
    assert request == expected


@pytest.mark.parametrize("value", [1798972447, date(2027, 1, 3), "2027-01-03"])
@pytest.mark.parametrize("name", TIMES)
def test_a_time_must_be_a_datetime(client, name, value):
    with pytest.raises(TypeError, match=f"{name} must be a datetime"):
        TIMES[name](client, value)


def test_a_filter_may_begin_at_or_before_1970(client):
    for value in (0, datetime.min.replace(tzinfo=UTC)):
        assert sent(client.list_page, since=value).since_ms == 0


DURATIONS = [
    ("start_after", lambda client, value: client.start("w", start_after=value)),
    ("ttl", lambda client, value: client.signal_by_key("w", "s", key=1, ttl=value)),
    ("wait", lambda client, value: client.execution("e").query("q", wait=value)),
    ("timeout", lambda client, value: client.execution("e").signal_and_wait("s", timeout=value)),
    ("timeout", lambda client, value: client.execution("e").result(timeout=value)),
    ("timeout", lambda client, value: client.stub.ListQueues(api.ListQueuesRequest(), timeout=value)),
    ("retry_for", lambda client, value: Client("127.0.0.1:1", retry_for=value)),
]


@pytest.mark.parametrize("value", [math.nan, "30", TIME])
@pytest.mark.parametrize(("name", "call"), DURATIONS)
def test_a_duration_must_be_seconds_or_a_timedelta(client, name, call, value):
    with pytest.raises((TypeError, ValueError), match=f"{name} must be a timedelta or a number of seconds"):
        call(client, value)


def test_a_unix_time_is_not_a_delay(client):
    with pytest.raises(ValueError, match=r"start_after is a delay in seconds, but .* is a Unix time; use start_at"):
        client.start("w", start_after=time.time() + 3600)


@pytest.mark.parametrize(
    ("value", "expected_ms"),
    [(1.5, 1500), (Decimal(2), 2000), (-5, 0), (10**10, 10**13), (timedelta(seconds=1798972447), 1798972447000)],
)
def test_a_delay_may_be_overdue_or_very_long(client, value, expected_ms):
    assert sent(client.start, "w", start_after=value).start_after_ms == expected_ms


async def test_a_handler_cannot_sleep_for_nan():
    with pytest.raises(Failure, match="seconds must be a timedelta or a number"):
        await testing.run(lambda value, ctx: ctx.sleep(math.nan), None)


def test_a_retry_delay_that_is_not_a_duration_is_logged(caplog):
    caplog.set_level(logging.WARNING, "orbit_sdk")
    for delay in (7, "7", -1, timedelta(minutes=1), None):
        Failure("BUSY", retry_after=delay)
    assert caplog.messages == []
    for delay in (time.time() + 60, str(int(time.time())), TIME, "Sun, 03 Jan 2027 10:34:07 GMT", math.nan):
        caplog.clear()
        Failure("BUSY", retry_after=delay)
        assert "retry_after of the failure BUSY" in caplog.text
