"""Whatever a handler raises or returns becomes one result."""

import asyncio
import sys
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

import pytest
from orbit_sdk import ExecutionFailed, Failure, Interceptor
from support import execute, failure, retries, running


@dataclass(frozen=True)
class Refused(Failure):
    code: str
    cents: int
    retryable: bool = False


@dataclass
class Codeless(Failure):
    cents: int


class Unreadable(Exception):
    def __str__(self):
        raise SystemExit

    @property
    def __notes__(self):
        raise SystemExit


def raising(error):
    async def handler(_=None):
        raise error

    return handler


async def test_a_failure_in_a_task_group_keeps_its_fields():
    refusal = Failure("REFUSED", retryable=False)

    async def handler(_):
        async with asyncio.TaskGroup() as group:
            group.create_task(raising(refusal)())
            group.create_task(asyncio.Event().wait())

    assert await failure(handler) is refusal


async def test_the_final_failure_of_a_group_wins_and_other_errors_make_it_unknown():
    wrapped = RuntimeError("wrapped")
    wrapped.__cause__ = Failure("REFUSED", retryable=False, details=1)
    group = ExceptionGroup("", [Failure("BUSY"), ExceptionGroup("", [wrapped]), OSError()])
    error = await failure(raising(group))
    assert (error.code, error.retryable, error.unknown, error.details) == ("REFUSED", False, True, 1)


async def test_an_error_while_handling_a_failure_is_unhandled():
    def handler(_):
        try:
            raise Failure("REFUSED")
        except Failure:
            return {}["missing"]

    assert (await failure(handler)).code == "UNHANDLED_ERROR"


async def test_causes_and_the_stack_are_reported_without_attributes():
    def call_the_bank(token):
        cause = ConnectionRefusedError("port closed")
        cause.headers = {"authorization": token}
        raise RuntimeError("request failed") from ExceptionGroup("attempts", [cause])

    error = await failure(call_the_bank, "secret")
    assert error.message.startswith("RuntimeError: request failed; caused by ExceptionGroup")
    assert error.message.endswith("; caused by ConnectionRefusedError: port closed")
    assert "in call_the_bank" in error.details["stack"]
    assert "secret" not in f"{error.message} {error.details}"


async def test_long_and_circular_chains_are_bounded():
    first = error = ValueError("€" * 2000)
    for _ in range(50):
        error.__cause__ = error = ValueError("€" * 2000)
    error.__cause__ = first
    reported = await failure(raising(first))
    assert reported.message.count("caused by") == 8
    assert 8000 < len(reported.details["stack"].encode()) <= 8192


async def test_stack_traces_can_be_turned_off(shared):
    for stack_traces in (True, False):
        async with running(shared.address, raising(OSError()), stack_traces=stack_traces):
            with pytest.raises(ExecutionFailed, match="UNHANDLED_ERROR") as raised:
                await execute(shared.address, retry=retries(1))
        assert ("stack" in (raised.value.details or {})) == stack_traces


@pytest.mark.parametrize("interceptors", [[], [Interceptor()]], ids=["plain", "intercepted"])
async def test_nothing_that_a_handler_raises_loses_the_only_slot(shared, interceptors):
    async def leave():
        sys.exit(3)

    async def subtask():
        await asyncio.gather(leave())

    def throw(error):
        raise error

    cases = [
        (lambda: throw(Refused("REFUSED", 5)), "REFUSED"),
        (lambda: raising(Refused("REFUSED", 5))(), "REFUSED"),
        (lambda: throw(Codeless(5)), "UNHANDLED_ERROR"),
        (lambda: throw(Unreadable()), "UNHANDLED_ERROR"),
        (lambda: throw(Failure("REFUSED", Unreadable())), "UNHANDLED_ERROR"),
        (lambda: throw(StopIteration()), "UNHANDLED_ERROR"),
        (lambda: raising(GeneratorExit())(), "UNHANDLED_ERROR"),
        (lambda: raising(KeyboardInterrupt())(), "UNHANDLED_ERROR"),
        (subtask, "UNHANDLED_ERROR"),
    ]
    async with running(shared.address, lambda input: cases[input["case"]][0](), slots=1, interceptors=interceptors):
        for case, (_, code) in enumerate(cases):
            with pytest.raises(ExecutionFailed, match=code):
                await execute(shared.address, {"case": case}, retry=retries(1))
    assert asyncio.get_running_loop().get_task_factory() is None


async def test_returned_coroutines_and_futures_are_awaited(shared):
    async def forgets_to_await():
        return asyncio.create_task(asyncio.sleep(0, 7))

    with ThreadPoolExecutor() as pool:
        cases = [lambda: asyncio.sleep(0, 7), forgets_to_await, lambda: pool.submit(int, "7")]
        cases.append(lambda: pool.submit(asyncio.run, raising(Failure("REFUSED", retryable=False))()))
        async with running(shared.address, lambda input: cases[input["case"]]()):
            assert [await execute(shared.address, {"case": case}) for case in range(3)] == [7, 7, 7]
            with pytest.raises(ExecutionFailed, match="REFUSED"):
                await execute(shared.address, {"case": 3})
