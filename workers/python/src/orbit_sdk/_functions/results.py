"""Gives the code the results of its steps, one at a time and in history order, as values and exceptions."""

import heapq
from collections.abc import Callable
from contextlib import suppress
from datetime import UTC, datetime
from typing import TYPE_CHECKING, Any

from .. import _json
from .._gen import worker_pb2 as pb
from . import defaults
from .journal import BLOCKS
from .loop import Scope
from .names import blocks_around, digest
from .received import ReceivedSignal
from .step import InvalidSignal, Request, StepFailed

if TYPE_CHECKING:
    from .replay import Replay

VALUE_SPEC = b'{"kind":"value"}'


class Results:
    def __init__(self, replay: Replay) -> None:
        self._replay = replay
        self._heap: list[tuple[float, str, pb.FunctionStep]] = []
        # The `seq` of the newest result that has had its turn.
        self.seen = 0
        # True while the code reacts to one of asyncio's timers.
        self.is_timeout = False
        # Under `orbit test`, both runs of a case must generate the same defaults.
        self.generated: dict[tuple[str, ...], defaults.Generated] | None = None

    def add(self, result: pb.FunctionStep) -> None:
        heapq.heappush(self._heap, (result.seq, result.step, result))

    def add_null(self, request: Request, position: float) -> None:
        request.is_skipped = True
        heapq.heappush(self._heap, (position, request.key, pb.FunctionStep(step=request.key)))

    def peek(self) -> Request | None:
        """The step whose result is next, if the code still waits for it."""
        due = self._due(self._replay.inserted.awaited())
        return self._replay.open.get(due[1]) if due else None

    def _due(self, inserted: set[str]) -> tuple[float, str, pb.FunctionStep] | None:
        """The oldest result. Inserted steps hold back the others, unless a block around them has ended."""
        if inserted:
            if own := [it for it in self._heap if not inserted.isdisjoint([it[1], *blocks_around(it[1])])]:
                return min(own, key=lambda it: it[:2])
            blocks = {block for key in inserted for block in blocks_around(key)}
            if not any(it[1] in blocks for it in self._heap):
                return None
        return self._heap[0] if self._heap else None

    def deliver_next(self) -> bool:
        """False if no result is left."""
        replay = self._replay
        replay.gate.just_cancelled.clear()
        self.is_timeout = False
        if (due := self._due(replay.inserted.awaited())) is None:
            return False
        is_early = due is not self._heap[0]
        if is_early:
            self._heap = [it for it in self._heap if it is not due]
            heapq.heapify(self._heap)
        _, key, result = due if is_early else heapq.heappop(self._heap)
        is_inserted = replay.inserted.discard(key)
        if (request := replay.open.get(key)) and replay.awaits_revocation(request, result):
            return True
        if request and replay.unread.is_withheld(request) and replay.listeners.is_ending(request.scope):
            return True  # The end of the scope gives the signal back.
        if request and replay.kept.has_missed(request, result):
            replay.needs_restart = True
            return True
        # The code may yet leave older results behind. But the node must not take back a signal that it has received.
        if not (is_early or is_inserted) or (request and request.kind in ("await", *BLOCKS)):
            self.seen = max(self.seen, result.seq)
        replay.gate.stopping.pop(key, None)
        replay.signals.note_result(result, request)
        if request:
            self.is_timeout = request.is_timer
            self._deliver(request, result)
        return True

    def with_recorded_defaults(self, scope: Scope, key: str, payload: bytes, decode: Callable[[], Any]) -> Any:
        """Decodes a value. The fields that its type generates are recorded the first time, and restored later."""
        replay, step = self._replay, f"{scope.key}.defaults@g{digest(key)}"
        subject = _subject(value := decode())
        if recorded := replay.journal.internal.get(step):
            defaults.apply(subject, _json.parse(recorded.payload) or [])
            replay.log.note_value(scope, step, recorded.payload)
        elif generated := defaults.find(subject, payload, lambda: _subject(decode())):
            if self.generated is not None:
                identity = replay.task.task_name, replay.task.idempotency_key, step, payload.decode()
                defaults.apply(subject, generated := self.generated.setdefault(identity, generated))
            entry = pb.FunctionEntry(action="add", step=step, spec=VALUE_SPEC, payload=_json.encode(generated))
            replay.emit(entry, scope)
            replay.log.note_value(scope, step, entry.payload)
        return value

    def _deliver(self, request: Request, result: pb.FunctionStep) -> None:
        replay, scope = self._replay, request.scope
        if request.inner and result.HasField("error_code") and result.error_code != "STEP_CANCELLED":
            request.inner.has_failed = True
        replay.forget(request)
        replay.unread.note_delivery(request)
        replay.overlaps.note_delivery(request, result)
        replay.listeners.note_delivery(request, result)
        replay.log.note_delivery(request, result)
        replay.pending.note_delivery(request, result)
        if replay.losers.intercepts(request, result):
            return
        if replay.trials and request.late and not request.is_skipped:
            replay.trials.results[request.key] = result
        if request.inner and not request.inner.is_new and not request.inner.is_finished:
            replay.journal.drop_below(request.key)
        if request.future is None:  # A step of a race, or of the SDK.
            replay.expect_result(scope)
        elif result.HasField("error_code"):
            request.future.set_exception(_error(request, result))
        else:
            self._set_value(request, result)

    def _set_value(self, request: Request, result: pb.FunctionStep) -> None:
        def decode() -> Any:
            return (_mocked_value if self._replay.is_mocked else _value)(request, result)

        assert request.future
        try:
            # The JSON of a loop is not that of its value, which the code has encoded with all its fields.
            is_loop = request.kind in ("repeat", "iteration")
            value = (
                decode() if is_loop else self.with_recorded_defaults(request.scope, request.key, result.payload, decode)
            )
        except InvalidSignal as error:
            error.step, error._source = request.key, request.spec["source"]
            request.future.set_exception(error)
        except Exception as error:  # noqa: BLE001 - the constructor of a user's type can raise anything
            self._replay.fail(f"the result of {request} does not match its type: {error}")
        else:
            request.future.set_result(value)


def _subject(value: Any) -> Any:
    return value.payload if isinstance(value, ReceivedSignal) else value


def _error(request: Request, result: pb.FunctionStep) -> StepFailed:
    is_invalid_signal = result.error_code == InvalidSignal.CODE and InvalidSignal.PATTERN.match(result.error_message)
    kind = InvalidSignal if is_invalid_signal and request.enter else StepFailed
    error = kind(result.error_code, result.error_message, unknown=result.unknown, details=_json.parse(result.payload))
    error.step, error._source = result.step, request.spec["source"]
    if request.raised:
        error._raised = request.raised
    return error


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
