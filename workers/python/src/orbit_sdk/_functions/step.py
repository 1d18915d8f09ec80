"""The awaitable that a `ctx` operation returns, and the values and errors that it produces."""

import asyncio
import contextvars
import os
import re
import sys
import types
from collections.abc import Awaitable, Callable, Coroutine, Generator, Iterator
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any

from .. import _json
from .._errors import Failure
from .._gen import worker_pb2 as pb
from .._handler import Handler
from .loop import Scope
from .task import Task

if TYPE_CHECKING:
    from .listeners import Handling
    from .replay import Replay


# The node keeps no more of a label.
LABEL_LENGTH = 256
UNKNOWN_LINE = "an unknown line"
# Ends the `source` of a late step that a run has passed. The node refuses a field that it does not know.
LATE_MARK = " (late)"
LIBRARY_MODULES = ("orbit_sdk.", "asyncio.", "anyio.", "contextlib", "threading")


class StepFailed(Failure):
    """The final failure of a step, after its retries. If the code does not catch it, the function fails with it."""

    step = ""
    """The key of the step."""
    _source = UNKNOWN_LINE
    # The class of the exception, if the step's body has raised it in this activation.
    _raised: type[BaseException]


class InvalidSignal(StepFailed):
    """A signal that the node has accepted, but that does not match its type. Uncaught, it suspends the function."""

    CODE = "INVALID_INPUT"
    PATTERN = re.compile(r"the signal \w+ does not match its type: ")

    def describe_uncaught(self) -> str:
        return f"the code does not catch StepFailed for {self.step} at {self._source}: {self.message}; catch it"


class Abort(BaseException):
    """Unwinds code that cannot continue. Catching it changes nothing, because no further step starts."""


@dataclass(frozen=True)
class Done[T]:
    """Returned by the body of `ctx.repeat` to end the loop with this value."""

    value: T


@dataclass(frozen=True)
class RaceResult[T]:
    """The name and the result of the step that won `ctx.race`."""

    winner: str
    value: T


@dataclass(eq=False)
class Request:
    """A step as the code describes it."""

    scope: Scope
    name: str
    key: str = ""
    spec: dict[str, Any] = field(default_factory=dict)
    input: bytes = b"null"
    user_key: str | None = None
    late: str | None = None
    was: str | None = None
    # The name as the code spells it.
    given_name: str = ""
    # True if `was` has matched a recorded step, whose input then may differ.
    accepts_recorded: bool = False
    is_skipped: bool = False
    # True once the code no longer waits for it.
    is_forgotten: bool = False
    # True once its `add` is in the outbox.
    is_sent: bool = False
    # The spec in the journal.
    recorded: dict[str, Any] | None = None
    is_timer: bool = False
    # True for the timer of a timeout, as opposed to `asyncio.sleep`.
    is_time_limit: bool = False
    # True for a wait whose result has `reply`.
    can_reply: bool = False
    decode: _json.Decoder = field(default=lambda value, path: value)
    # True for a race with a sleep.
    has_timer: bool = False
    # The user's code of an inline step or a block. For a race, that of its steps.
    body: object = None
    # The body of an inline step.
    handler: Handler | None = None
    raised: type[BaseException] | None = None
    # The code of a block, and its scope once it runs.
    enter: Callable[[Scope], Awaitable[None]] | None = None
    inner: Scope | None = None
    variables: contextvars.Context = field(default_factory=contextvars.copy_context)
    future: asyncio.Future[Any] | None = None
    task: Task | None = None
    # The turn of the code in which it has started.
    turn: int = 0
    # The `seq` of its result, if a cancel can take that back.
    revocable_seq: int = 0
    # The entry with which a timeout or a later wait has cancelled it, while the code waits for the outcome.
    cancel_entry: pb.FunctionEntry | None = None
    # The signal that has led to it.
    handling: Handling | None = None

    def lineage(self) -> Iterator[Task]:
        """Its task, and those that have led to that."""
        return self.task.lineage() if self.task else iter(())

    @property
    def kind(self) -> str:
        return str(self.spec["kind"])

    @property
    def late_root(self) -> str | None:
        """The key of the innermost late step: this one, or a block around it. In a new block, that block decides."""
        return self.key if self.late and not self.scope.is_new else self.scope.late_root

    def add_entry(self, *, is_mocked: bool) -> pb.FunctionEntry:
        entry = pb.FunctionEntry(action="add", step=self.key, spec=_json.encode(self.spec))
        if self.user_key is not None:
            entry.label = self.user_key[:LABEL_LENGTH]
        is_local = self.kind == "repeat" or (self.kind == "inline" and not is_mocked)
        if self.input != b"null" and (not is_local or "compensate" in self.spec):
            entry.payload = self.input
        return entry

    def __str__(self) -> str:
        return f"step {self.key or self.name} at {self.spec['source'].removesuffix(LATE_MARK)}"


class Step[T](Coroutine[Any, Any, T]):
    """A coroutine for one step. The step starts when it is awaited, runs as a task, or enters `ctx.race`."""

    def __init__(self, replay: Replay, request: Request) -> None:
        self._replay, self._request = replay, request
        self._generator: Generator[Any, Any, T] | None = None
        request.scope.unawaited[request.key] = request.spec["source"]

    def _take(self) -> Request:
        """Marks the step as awaited."""
        request = self._request
        if request.scope.unawaited.pop(request.key, None) is None and not request.scope.is_closed:
            self._replay.refuse(f"{request} is awaited twice; use asyncio.create_task to share its result")
        return request

    def __await__(self) -> Generator[Any, Any, T]:
        self._generator = self._replay.wait_for(self._take())
        return self._generator

    def send(self, value: Any) -> Any:
        return (self._generator or self.__await__()).send(value)

    def throw(self, *error: Any) -> Any:
        return (self._generator or self.__await__()).throw(*error)

    def close(self) -> None:
        (self._generator or self.__await__()).close()

    def __del__(self) -> None:
        request = self._request
        if request.key in request.scope.unawaited:
            self._replay.discarded.append(request)


def step_of(task: object) -> Request | None:
    """The step that a task runs without any code of the user."""
    step = task.get_coro() if isinstance(task, Task) else None
    return step._request if isinstance(step, Step) else None


def source_line(frame: types.FrameType | None = None) -> str:
    """The innermost line of the user's code, such as `order.py:12`."""
    frame = frame or sys._getframe(1)
    while frame and frame.f_globals.get("__name__", "").startswith(LIBRARY_MODULES):
        frame = frame.f_back
    return f"{os.path.basename(frame.f_code.co_filename)[-100:]}:{frame.f_lineno}" if frame else UNKNOWN_LINE
