"""Runs the code of one activation. Results go in, and entries come out. No I/O.

Recorded and new results take the same path: one at a time, in history order, each after the code has blocked.
"""

import asyncio
import contextvars
import heapq
import time
from collections import deque
from collections.abc import Awaitable, Callable, Generator, Iterable
from contextlib import suppress
from datetime import UTC, datetime
from typing import Any, NoReturn

from .. import _failures, _json
from .._context import current_context
from .._errors import Failure
from .._gen import worker_pb2 as pb
from .definition import Function
from .finished_blocks import RecordedEffect, UnverifiedEffects, has_changed
from .journal import SKIPPED, Journal, blocks_around, difference
from .loop import SCOPE, Loop, Scope
from .step import UNKNOWN_LINE, Abort, Request, StepFailed, source_line
from .trials import Trials

IDLE_SECONDS = 300.0


class Replay:
    """After `advance`, either `failure` is set, or `outbox` has the entries that may be sent."""

    def __init__(
        self, function: Function[Any, Any], task: pb.Task, steps: Iterable[pb.FunctionStep], trials: Trials | None
    ) -> None:
        self.function, self.task = function, task
        # None after the replay, because it holds the whole journal.
        self._trials = trials
        # Runs the trial of the finished blocks, before the code starts.
        self.verify_blocks: Callable[[], None] | None = None
        self.unverified = UnverifiedEffects()
        # True if the sample has left a doubt. The code then does not start.
        self.needs_full_journal = False
        self.build_id = ""
        self.is_trial = False
        self.root = Scope(task.step_id.rpartition(".")[0])
        self.journal = Journal(self.root.key, steps, function._retired)
        self.loop = Loop(task.idempotency_key, self.root, self.refuse)
        self.outbox: deque[pb.FunctionEntry] = deque()
        self.failure: Failure | None = None
        # True under `orbit test`, where mocks replace the bodies.
        self.is_mocked = False
        # Requested steps whose result is not yet delivered.
        self.open: dict[str, Request] = {}
        # Open inline steps whose body is not running.
        self.undispatched: set[str] = set()
        # Open inline steps with a timeout that begins at their dispatch.
        self.timed_bodies: set[str] = set()
        # Steps that were garbage-collected without an await.
        self.discarded: list[Request] = []
        # Inline steps whose body has used the context.
        self.invalid_bodies: set[str] = set()
        # Open steps that get a result without further code. Long sleeps are kept apart.
        self._expected: set[str] = set()
        self._long_sleeps: set[str] = set()
        self._late: set[str] = set()
        self._results: list[tuple[float, str, pb.FunctionStep]] = []
        # Entries with their late roots, and steps with late="skip", that wait for the end of the replay.
        self._held: list[tuple[pb.FunctionEntry, str | None]] = [
            (pb.FunctionEntry(action="cancel", step=key), None) for key in self.journal.to_cancel
        ]
        self._skippable: list[Request] = []
        if block := self.journal.open_retired_block:
            self.fail(f"the retired step {block} is still open; keep its code until it ends", "FUNCTION_DIVERGED")

    @property
    def is_replaying(self) -> bool:
        return bool(self.journal.unrequested)

    @property
    def only_sleeps(self) -> bool:
        return bool(self._long_sleeps) and not self._expected

    def dispatchable(self) -> set[str]:
        return self.undispatched & self._late if self.is_replaying else self.undispatched

    def is_only_open(self, key: str) -> bool:
        """True if no other result can precede that of this step."""
        return key in self.open and len(self.open) == self.open[key].scope.depth + 1 and not self.is_replaying

    def receive(self, result: pb.FunctionStep) -> None:
        if result.step in self.open:
            heapq.heappush(self._results, (result.seq, result.step, result))
        elif result.step in self.journal.unrequested:
            self.journal.results[result.step] = result
        else:
            self.journal.retired_waits.update(result)

    def advance(self) -> None:
        """Delivers results until the code needs one that has not arrived."""
        if verify := self.verify_blocks:
            self.verify_blocks = None
            verify()
        if self.needs_full_journal:
            return
        while True:
            self.loop.run_until_blocked()
            if self.failure or (self.is_trial and not self.is_replaying):
                return
            if self._results:
                self._deliver(heapq.heappop(self._results)[2])
            elif self._skippable:
                self._decide_skips()
            else:
                break
        if not self.is_replaying:
            self._trials = None
            self._release_held()
            if not (self.root.is_closed or self._expected or self._long_sleeps):
                self.fail(f"the code waits for something that is not a step, at {self._waiting_line()}; use ctx.step")
        else:
            self._release_late_steps()

    def close(self) -> None:
        """Unwinds the code, which can add no more steps."""
        for scope in [self.root, *(request.inner for request in self.open.values() if request.inner)]:
            self.loop.close_scope(scope)
        self.loop.run_until_blocked()

    def fail(self, message: str, code: str = "FUNCTION_INVALID") -> None:
        self.failure = self.failure or Failure(code, message, retryable=False)

    def refuse(self, message: str) -> NoReturn:
        """Fails the activation for a misuse, unless it is in the clean-up of dropped code."""
        if not SCOPE.get(self.root).is_closed:
            self.fail(f"{source_line()}: {message}")
        raise Abort(message)

    def current_scope(self) -> Scope:
        if self.loop.is_running():
            return SCOPE.get(self.root)
        if body := current_context():
            self.invalid_bodies.add(body.step_id)
            self.refuse(f"the body of step {body.step_id} uses the function's ctx; use ctx.scope to group steps")
        if not self.root.is_closed:
            self.refuse("ctx is used outside its function")
        return self.root

    def spawn(self, scope: Scope, code: Callable[[Scope], Awaitable[None]], variables: contextvars.Context) -> None:
        async def run() -> None:
            try:
                if not scope.is_closed:
                    await code(scope)
            except BaseException as error:  # noqa: BLE001 - even SystemExit fails only the activation
                # Outside the loop, this is the garbage collector. A traceback there breaks `ast.parse` in Python 3.11.
                if self.loop.is_running() and not scope.is_closed and not self.failure:
                    self._on_bug(error)

        variables.run(SCOPE.set, scope)
        self.loop.create_task(run(), context=variables)

    def wait_for(self, request: Request) -> Generator[Any, Any, Any]:
        scope, request.future = self.current_scope(), self.loop.create_future()
        if not scope.is_closed and not self.failure:
            if scope is not request.scope:
                self.refuse(f"{request} is awaited in another scope; create it in the scope that awaits it")
            self.start(request)
        try:
            return (yield from request.future.__await__())
        except asyncio.CancelledError:
            if request.key in self.open and not scope.is_closed:
                self._cancel(request)
            raise

    def start(self, request: Request) -> None:
        while self.discarded:
            if not (discarded := self.discarded.pop()).scope.is_closed:
                self.fail(f"{discarded} is never awaited")
        key = request.key
        self.open[key], request.scope.open_steps[key] = request, None
        if request.late_root:
            self._late.add(key)
        if (recorded := self.journal.unrequested.pop(key, None)) is not None:
            self._resume(request, recorded)
        elif request.late == "skip" and self.is_replaying and not request.scope.is_new:
            self._skippable.append(request)
        else:
            self._add(request)

    def end(self, scope: Scope, entry: pb.FunctionEntry) -> None:
        """Ends a scope or the function with this entry."""
        if not scope.is_closed:
            self._emit(entry, late_root=scope.late_root)
            self._close_scope(scope)
            self.expect_result(scope)

    def next_iteration(self, repeat: str, previous: int) -> int:
        """A repeat begins with its last finished iteration, whose result is the state."""
        return previous + 1 if previous else self.journal.finished_iterations.get(repeat, 1)

    def expect_result(self, scope: Scope) -> None:
        if scope.key in self.open:
            self._expected.add(scope.key)

    def awaited_late_roots(self) -> list[str]:
        """The late steps and blocks that the code waits for, and that may continue."""
        roots = {self.open[key].late_root for key in self._late if key in self._expected or key in self._long_sleeps}
        return sorted(filter(None, roots - self._unreplayed_blocks()))

    def _on_bug(self, error: BaseException) -> None:
        self.failure = _failures.unhandled(error, stack_trace=self.function._options.stack_traces)

    def _unreplayed_blocks(self) -> set[str]:
        """A late block must first replay its own steps, or a renamed one would run again."""
        if any((inner := self.open[key].inner) and not inner.is_new for key in self._late):
            return {block for key in self.journal.unrequested for block in blocks_around(key)}
        return set()

    def _release_late_steps(self) -> None:
        """The code is blocked before the end of the journal. Only a late step can explain that."""
        if not self.awaited_late_roots():
            added = (self.open.get(entry.step) for entry, _ in self._held if entry.action == "add")
            self.fail(self.journal.describe_missing(next(filter(None, added), None)), "FUNCTION_DIVERGED")
        if self.failure or self.is_trial:
            return
        assert self._trials
        blocked = self._unreplayed_blocks()
        released = [(entry, root) for entry, root in self._held if root and root not in blocked]
        for entry, root in released:
            if entry.action != "add" or (spec := _json.parse(entry.spec)).get("digest") == SKIPPED:
                continue
            if (reason := self._trials.describe_failure(root)) is not None:
                message = f"the late step {entry.step} at {spec['source']} could repeat a recorded step"
                self.fail(f"{message}; in a trial replay where late steps return None: {reason}", "FUNCTION_DIVERGED")
                return
            if (new := self.open.get(entry.step)) and (doubt := self.unverified.describe_conflict(new, is_late=True)):
                self.fail(doubt, "FUNCTION_DIVERGED")
                return
        self.outbox.extend(entry for entry, _ in released)
        self._held = [(entry, root) for entry, root in self._held if not root or root in blocked]

    def _resume(self, request: Request, recorded: dict[str, Any]) -> None:
        request.is_skipped = recorded.get("digest") == SKIPPED
        if request.accepts_recorded and has_changed(request, recorded):
            self._guard(request, recorded)
        if not request.is_skipped and request.kind != "iteration" and (message := difference(request, recorded)):
            self.fail(message, "FUNCTION_DIVERGED")
        elif result := self.journal.results.pop(request.key, None):
            self.receive(result)
        else:
            self._begin(request, recorded)

    def _guard(self, request: Request, recorded: dict[str, Any]) -> None:
        """`was` has accepted another input, so the recorded call may now be elsewhere."""
        self.unverified.add(
            RecordedEffect(
                request.key, recorded, is_in_retired_block=False, change="input or target", new_name=request.name
            )
        )

    def _add(self, request: Request) -> None:
        message = self.journal.retired_waits.describe_conflict(request) or self.unverified.describe_conflict(request)
        if message:
            self.fail(message, "FUNCTION_DIVERGED")
        elif request.kind != "iteration":
            if self.build_id and not self.unverified.effects:
                request.spec["build_id"] = self.build_id
            entry = pb.FunctionEntry(action="add", step=request.key, spec=_json.encode(request.spec))
            is_local = request.kind == "repeat" or (request.kind == "inline" and not self.is_mocked)
            if request.input != b"null" and (not is_local or "compensate" in request.spec):
                entry.payload = request.input
            self._emit(entry, late_root=request.late_root)
        self._begin(request, request.spec)

    def _begin(self, request: Request, spec: dict[str, Any]) -> None:
        if request.enter and not request.is_skipped:
            request.inner = Scope(request.key, request.scope.depth + 1, late_root=request.late_root)
            request.inner.is_new = request.scope.is_new if request.kind == "iteration" else spec is request.spec
            self.spawn(request.inner, request.enter, request.variables)
            return
        seconds = spec.get("ms", 0) / 1000 - (time.time() if spec["kind"] == "sleep_until" else 0)
        (self._long_sleeps if seconds > IDLE_SECONDS else self._expected).add(request.key)
        if spec["kind"] == "inline":
            self.undispatched.add(request.key)
            if "timeout_ms" in spec or "heartbeat_timeout_ms" in spec:
                self.timed_bodies.add(request.key)

    def _decide_skips(self) -> None:
        """A run has passed a new step if the code is blocked while recorded steps remain."""
        requests, self._skippable = self._skippable, []
        for request in requests:
            if self.is_replaying:
                request.is_skipped, request.input = True, b"null"
                request.spec = {"kind": "value", "digest": SKIPPED, "source": request.spec["source"]}
            if request.key in self.open:
                self._add(request)

    def _cancel(self, request: Request) -> None:
        self._forget(request)
        if request not in self._skippable:
            self._emit(pb.FunctionEntry(action="cancel", step=request.key), late_root=request.late_root)

    def _emit(self, entry: pb.FunctionEntry, *, late_root: str | None) -> None:
        self._held.append((entry, late_root))
        if not self.is_replaying:
            self._release_held()

    def _release_held(self) -> None:
        for entry, _ in self._held if self.unverified.effects else ():
            if entry.spec and (new := self.open.get(entry.step)) and (doubt := self.unverified.describe_conflict(new)):
                self.fail(doubt, "FUNCTION_DIVERGED")
        self.outbox.extend(entry for entry, _ in self._held)
        self._held.clear()

    def _deliver(self, result: pb.FunctionStep) -> None:
        if (request := self.open.get(result.step)) is None:
            return
        self._forget(request)
        if self._trials and request.late and not request.is_skipped:
            self._trials.results[request.key] = result
        if request.inner and not request.inner.is_new:
            self.journal.drop_below(request.key)
        if request.future is None:  # A step of a race.
            self.expect_result(request.scope)
        elif result.HasField("error_code"):
            details = _json.parse(result.payload)
            error = StepFailed(result.error_code, result.error_message, unknown=result.unknown, details=details)
            error.step = result.step
            request.future.set_exception(error)
        else:
            try:
                request.future.set_result((_mocked_value if self.is_mocked else _value)(request, result))
            except Exception as error:  # noqa: BLE001 - the constructor of a user's type can raise anything
                self.fail(f"the result of {request} does not match its type: {error}")

    def _forget(self, request: Request) -> None:
        del self.open[request.key], request.scope.open_steps[request.key]
        for keys in (self._expected, self._long_sleeps, self._late, self.undispatched, self.timed_bodies):
            keys.discard(request.key)
        if request.inner and not request.inner.is_closed:
            self._close_scope(request.inner)

    def _close_scope(self, scope: Scope) -> None:
        self.loop.close_scope(scope)
        for key in list(scope.open_steps):
            self._forget(self.open[key])

    def _waiting_line(self) -> str:
        scope = next((request.inner for request in reversed(self.open.values()) if request.inner), self.root)
        line = UNKNOWN_LINE
        for task in scope.tasks:
            coroutine: Any = task.get_coro()
            with suppress(AttributeError):  # The chain ends with a future.
                while True:
                    line = found if (found := source_line(coroutine.cr_frame)) != UNKNOWN_LINE else line
                    coroutine = coroutine.cr_await
        return line


def _value(request: Request, result: pb.FunctionStep) -> Any:
    if request.is_skipped:
        return None
    if request.kind == "value":
        return datetime.fromtimestamp(result.finished_at_ms / 1000, UTC)
    return request.decode(_json.parse(result.payload), "result")


def _mocked_value(request: Request, result: pb.FunctionStep) -> Any:
    """A task without a mock returns `{}`, which must also serve a handler that returns None."""
    try:
        return _value(request, result)
    except ValueError as error:
        if result.payload != b"{}" or request.kind != "task":
            raise
        with suppress(ValueError):
            return request.decode(None, "result")
        raise ValueError(f"{error}; mock its output") from None
