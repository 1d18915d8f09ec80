"""Reports the signals that had no effect, and that the node does not return to the buffer.

That happens in a block that fails, unless the wait was cancelled first, and for a wait that an older node or worker
has recorded.
"""

import logging
from collections.abc import Iterable
from itertools import dropwhile

from .. import _json
from .._gen import worker_pb2 as pb
from .loop import Scope
from .names import blocks_around, digest, name_of
from .step import Request

log = logging.getLogger("orbit_sdk")

STOP_CODES = ("STEP_CANCELLED", "DEADLINE_EXCEEDED")
# Most stopped waits never get a result.
MAX_STOPPED = 1000
# The `excerpt` of a wait whose signal the code seems to store outside its block.
COLLECTED = "collected"
UNHANDLED = "unhandled_signal"


class Signals:
    def __init__(self) -> None:
        # The newest waits that the code has left without their result.
        self.stopped: dict[str, Request] = {}
        # For a block, the last wait whose signal its code has received, unless it has added another step since.
        self._received: dict[str, Request] = {}
        # The waits whose signal had no effect.
        self._unused: dict[str, Request] = {}
        # True once the node has shown that it returns the signals of this run.
        self.node_returns = False

    def note_step(self, request: Request) -> None:
        self.node_returns |= "returns_signal" in (request.recorded or ())
        if request.kind != "await":
            self._received.pop(request.scope.key, None)

    def note_stop(self, request: Request) -> None:
        if request.kind == "await":
            self.stopped[request.key] = request
            if len(self.stopped) > MAX_STOPPED:
                del self.stopped[next(iter(self.stopped))]

    def note_unread(self, requests: Iterable[Request]) -> None:
        """Takes the steps of a closed scope whose signals the SDK could not give back."""
        self._unused |= {it.key: it for it in requests if it.kind == "await"}

    def note_result(self, result: pb.FunctionStep, request: Request | None) -> None:
        """Takes each result in its turn. `request` is None if the code no longer waits for it."""
        self.node_returns |= result.is_revocable
        stopped = self.stopped.pop(result.step, None)
        if result.seq and not result.HasField("error_code"):
            if stopped:
                self._unused[stopped.key] = stopped
            elif request and (request.recorded or request.spec).get("excerpt") == COLLECTED:
                self._received.pop(request.scope.key, None)  # It outlives the block, so the node counts it as handled.
            elif request and request.kind == "await" and request.scope.kind in ("scope", "iteration"):
                self._received[request.scope.key] = request
        if (received := self._received.pop(result.step, None)) and (request is None or result.error_code in STOP_CODES):
            self._unused[received.key] = received
        for block in [block for block in self._received if result.step in blocks_around(block)]:
            received = self._received.pop(block)
            self._unused[received.key] = received

    def report(self, execution: str) -> None:
        for wait in self._unused.values():
            if not self._is_returned(wait):
                message = "the signal %s for execution %s may be lost: %s has consumed it, but was stopped"
                log.warning(message, wait.spec["target"], execution, wait)
        self._unused.clear()

    def _is_returned(self, wait: Request) -> bool:
        scope: Scope | None = wait.scope
        while scope and not scope.has_failed:
            scope = scope.parent
        is_stopped = scope is None or (wait.cancel_entry is not None and "key" not in wait.spec)
        return is_stopped and ("returns_signal" in wait.recorded if wait.recorded else self.node_returns)


def unhandled_entry(scope: Scope, wait: str) -> pb.FunctionEntry:
    """Has the node list the signal that this wait has taken as an open item."""
    spec = _json.encode({"kind": "value", "source": f"{UNHANDLED} of {name_of(wait)}"})
    step = f"{scope.key}.{UNHANDLED}@g{digest(wait)}"
    return pb.FunctionEntry(action="add", step=step, spec=spec, payload=_json.encode(wait))


def is_competing(wait: Request) -> bool:
    """True if the code may stop this wait because of another. The node itself decides among the steps of a race."""
    scope: Scope | None = wait.scope
    task = wait.task
    while scope and (scope := scope.parent):
        if scope.kind == "race":
            return True
    while task and not task.is_raced:
        task = task.parent
    return task is not None


def is_collected(wait: Request) -> bool:
    """A race may stop a branch just after it has stored a signal outside. That signal must not arrive again.

    Only the code that awaits the wait, or its race, counts. An inner block may never pass its signal on.
    """
    owner, *outer = dropwhile(lambda it: it.kind == "race", wait.scope.chain())
    return any(it.kind == "race" for it in outer) and owner.may_collect
