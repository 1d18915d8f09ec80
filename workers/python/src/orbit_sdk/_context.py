"""A handler's view of its task."""

import asyncio
import logging
import threading
from collections.abc import Callable
from concurrent.futures import Future, wait
from contextvars import ContextVar
from dataclasses import dataclass, field
from datetime import datetime
from enum import StrEnum
from typing import Any

from . import _json
from ._errors import Failure
from ._times import to_seconds

SHUTDOWN_POLL_SECONDS = 0.05
CANCEL_POLL_SECONDS = 0.05


class CancelReason(StrEnum):
    """The reason why a handler is asked to stop."""

    REQUESTED = "requested"
    """The node no longer wants this attempt, for example because the execution was cancelled."""
    TIMEOUT = "timeout"
    """The attempt reached its step's `timeout`."""
    SHUTDOWN = "shutdown"
    """The worker's grace period ended. The task will be redelivered, with the last heartbeat details."""


class Cancellation(threading.Event):
    """An event that is set once, with a reason."""

    reason: CancelReason | None = None

    def request(self, reason: CancelReason) -> None:
        self.reason = self.reason or reason
        self.set()


def fixed_token(token: str = "test") -> Future[str]:
    future: Future[str] = Future()
    future.set_result(token)
    return future


@dataclass
class Deferral:
    """An attempt's progress towards deferred completion."""

    request_token: Callable[[], Future[str]] = fixed_token
    has_token: bool = False
    requested: bool = False


@dataclass
class Source:
    """The input as the node sent it, and the worker's option `blobs`. The handler fills it in."""

    payload: bytes = b""
    blobs: Any = None


@dataclass(frozen=True, kw_only=True, eq=False)
class Context:
    """Metadata and controls of one attempt. Its methods are thread-safe."""

    task: str
    version: str
    workflow: str
    workflow_version: str
    execution_id: str
    run: int
    step_id: str
    idempotency_key: str
    """The same for every attempt and redelivery of this step."""
    attempt: int
    redelivery: bool
    deadline: datetime | None
    """The end of this attempt, by the node's clock."""
    last_details: Any
    """The last heartbeat details of an earlier delivery, or None."""
    traceparent: str | None
    """W3C trace context: the parent of the handler's spans."""
    _cancel: Cancellation = field(repr=False)
    _shutting_down: Callable[[], bool] = field(repr=False)
    _heartbeat: Callable[[bytes | None], None] = field(repr=False)
    _deferral: Deferral = field(default_factory=Deferral, repr=False)
    _source: Source = field(default_factory=Source, repr=False)

    def heartbeat(self, details: Any = None) -> None:
        """Reports progress without blocking. With None, the earlier details stay."""
        self._heartbeat(None if details is None else _json.encode(details))

    async def completion_token(self) -> str:
        """Returns a secret with which an outside system can complete or fail this attempt.

        Every delivery of the attempt gets the same one. Transient errors are retried for 30 s, then raise `OrbitError`.
        """
        token = await asyncio.wrap_future(self._deferral.request_token())
        self._deferral.has_token = True
        return token

    def completion_token_sync(self) -> str:
        """`completion_token` for a plain `def` handler."""
        future = self._deferral.request_token()
        while not future.done() and not self.cancelled:
            wait([future], CANCEL_POLL_SECONDS)
        if future.cancel():
            raise asyncio.CancelledError
        token = future.result()
        self._deferral.has_token = True
        return token

    def defer(self) -> Any:
        """Leaves the task open when the handler returns: its slot is freed, and its output is ignored.

        Raises the failure NO_COMPLETION_TOKEN unless the handler has obtained the completion token.
        """
        if not self._deferral.has_token:
            message = "get the completion token and hand it over before deferring the task"
            raise Failure("NO_COMPLETION_TOKEN", message, retryable=False, unknown=True)
        self._deferral.requested = True

    @property
    def cancelled(self) -> bool:
        """True after a cancel, a time-out or the end of the shutdown grace period."""
        return self._cancel.is_set()

    @property
    def cancel_reason(self) -> CancelReason | None:
        """The first reason for which the task was cancelled, or None."""
        return self._cancel.reason

    @property
    def shutting_down(self) -> bool:
        """True once the worker's grace period has begun. The task is cancelled only when it ends."""
        return self._shutting_down()

    async def wait_for_shutdown(self) -> None:
        """Returns once `shutting_down` is true."""
        # A signal handler sets the flag, and cannot take the lock of an event.
        while not self.shutting_down:
            await asyncio.sleep(SHUTDOWN_POLL_SECONDS)

    def raise_if_cancelled(self) -> None:
        """Raises `asyncio.CancelledError` if the task is cancelled."""
        if self.cancelled:
            raise asyncio.CancelledError

    def sleep(self, seconds: float) -> None:
        """`time.sleep` for a plain `def` handler. Raises `asyncio.CancelledError` as soon as the task is cancelled."""
        self._cancel.wait(to_seconds("seconds", seconds))
        self.raise_if_cancelled()


CURRENT: ContextVar[Context | None] = ContextVar("orbit_sdk.context", default=None)

LOG_FIELDS = {
    "workflow": "workflow",
    "execution": "execution_id",
    "run": "run",
    "step": "step_id",
    "task": "task",
    "attempt": "attempt",
}


def current_context() -> Context | None:
    """Returns the context of the running handler, also in its subtasks and in `asyncio.to_thread`."""
    return CURRENT.get()


class LogFilter(logging.Filter):
    """Adds `workflow`, `execution`, `run`, `step`, `task` and `attempt` to each record that lacks them.

    Add it to a `logging.Handler`; with a queue, to the `QueueHandler`. Outside a task, the fields are `default`.
    """

    def __init__(self, default: object = "-") -> None:
        super().__init__()
        self._default = default

    def filter(self, record: logging.LogRecord) -> bool:
        context = current_context()
        for name, attribute in LOG_FIELDS.items():
            record.__dict__.setdefault(name, getattr(context, attribute) if context else self._default)
        return True
