"""The steps of the open scopes and their delivered results, from which a `SignalTrial` replays the run.

A replay does not enter finished blocks and earlier iterations. The log drops those too, so that it is the same
after a restart.
"""

from collections import defaultdict
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from itertools import count
from typing import TYPE_CHECKING, Any

from .. import _json
from .._gen import worker_pb2 as pb
from .loop import Scope
from .names import is_internal
from .step import Request

if TYPE_CHECKING:
    from .signal_trial import SignalTrial

MAX_BYTES = 4 << 20
STEP_BYTES = 400
# It exceeds the number of steps, so that a trial can move any results between two others.
SEQ_SPACING = MAX_BYTES // STEP_BYTES + 1
# Each trial of a block repeats the steps around it. Without this limit, a loop of blocks would take quadratic time.
MAX_OUTER_STEPS = 200


@dataclass
class LoggedStep:
    spec: dict[str, Any]
    body: object = None
    result: pb.FunctionStep | None = None
    # The place of its result among all deliveries. The output of an inline step may have no `seq` of the node yet.
    seq: int = 0

    def record(self, key: str) -> pb.FunctionStep:
        record = pb.FunctionStep(step=key)
        if self.result:
            record.CopyFrom(self.result)
        record.spec, record.seq, record.is_revocable = _json.encode(self.spec), self.seq, False
        return record


@dataclass
class _ScopeLog:
    steps: dict[str, LoggedStep] = field(default_factory=dict)
    # The generated defaults. The code does not request them.
    values: dict[str, LoggedStep] = field(default_factory=dict)
    bytes: int = 0

    def grow(self, size: int) -> None:
        self.bytes += size
        if self.bytes > MAX_BYTES:
            self.steps.clear()
            self.values.clear()


class StepLog:
    def __init__(self) -> None:
        # Starts a replay of these steps. None if the function has no signals, and in a trial.
        self.begin_trial: Callable[[Sequence[pb.FunctionStep]], SignalTrial] | None = None
        self._scopes: defaultdict[Scope, _ScopeLog] = defaultdict(_ScopeLog)
        self._seqs = count(SEQ_SPACING, SEQ_SPACING)

    def note_start(self, request: Request) -> None:
        if self.begin_trial and not is_internal(request.key):
            log = self._scopes[request.scope]
            log.steps[request.key] = LoggedStep(request.spec, request.body)
            log.grow(0 if request.kind == "iteration" else STEP_BYTES)

    def note_delivery(self, request: Request, result: pb.FunctionStep) -> None:
        if (log := self._scopes.get(request.scope)) and (step := log.steps.get(request.key)):
            step.spec, step.result, step.seq = request.recorded or request.spec, result, next(self._seqs)
            if request.kind == "iteration":
                log.steps, log.bytes = {request.key: step}, 0
            log.grow(len(result.payload))

    def note_cancel(self, request: Request) -> None:
        """The cancel of a delivered result takes that back."""
        if (log := self._scopes.get(request.scope)) and (step := log.steps.get(request.key)) and step.result:
            log.bytes -= len(step.result.payload)
            step.result, step.seq = None, 0

    def note_value(self, scope: Scope, key: str, payload: bytes) -> None:
        if self.begin_trial:
            log = self._scopes[scope]
            log.values[key] = LoggedStep({"kind": "value"}, result=pb.FunctionStep(step=key, payload=payload))
            log.grow(len(payload))

    def close(self, scope: Scope) -> None:
        self._scopes.pop(scope, None)

    def is_complete(self, scope: Scope) -> bool:
        return self._scopes[scope].bytes <= MAX_BYTES

    def steps_for(self, scope: Scope) -> dict[str, LoggedStep] | None:
        """All steps that a trial of this scope needs. None if they are too many."""
        logs = {key: log for key, log in self._scopes.items() if not key.is_closed}
        outer_steps = sum(len(log.steps) for key, log in logs.items() if scope not in key.chain())
        if outer_steps > MAX_OUTER_STEPS or sum(log.bytes for log in logs.values()) > MAX_BYTES:
            return None
        return {key: step for log in logs.values() for key, step in (log.steps | log.values).items()}
