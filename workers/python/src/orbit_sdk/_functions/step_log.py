"""The steps of the open scopes and their delivered results, from which a `SignalTrial` replays the run.

A replay enters finished blocks and earlier iterations only if one of them has changed outer state. The log does the
same, so that a restart changes no decision. It keeps only the steps of those that may change such state.
"""

from collections import defaultdict
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from itertools import count
from typing import TYPE_CHECKING, Any

from .. import _json
from .._gen import worker_pb2 as pb
from .journal import SKIPPED
from .loop import Scope
from .names import is_internal
from .step import Request

if TYPE_CHECKING:
    from .signal_trial import SignalTrial

# The limit of the steps after a replay. Those of the journal have been in memory anyway.
MAX_BYTES = 4 << 20
STEP_BYTES = 400
# It exceeds the number of steps, so that a trial can move any results between two others.
SEQ_SPACING = 1 << 20
# Each trial of a block repeats the steps around it, so a loop of blocks would take quadratic time. Beyond this many
# such steps, an activation makes trials at only a few ends.
MAX_OUTER_STEPS = 200
MAX_COSTLY_ENDS = 8

type Records = Sequence[pb.FunctionStep]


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
    # The closed blocks that may have changed outer state, and their steps.
    inner: dict[str, LoggedStep] = field(default_factory=dict)
    inner_bytes: int = 0
    has_inner: bool = False

    def grow(self, size: int) -> None:
        self.bytes += size
        if self.bytes > MAX_BYTES:
            self.steps.clear()
            self.values.clear()

    def keep(self, key: str, block: _ScopeLog, size: int) -> None:
        self.has_inner = True
        self.inner_bytes += size + block.bytes + block.inner_bytes
        if self.inner_bytes > MAX_BYTES or key not in self.steps:
            self.inner.clear()
        else:
            self.inner |= {key: self.steps[key]} | block.steps | block.values | block.inner


class StepLog:
    def __init__(self) -> None:
        # Starts a replay of these steps and closed blocks. None if the function has no signals, and in a trial.
        self.begin_trial: Callable[[Records, Records], SignalTrial] | None = None
        # True after the replay.
        self.is_limited = False
        self._costly_ends = 0
        self._scopes: defaultdict[Scope, _ScopeLog] = defaultdict(_ScopeLog)
        self._seqs = count(SEQ_SPACING, SEQ_SPACING)

    def note_start(self, request: Request) -> None:
        if self.begin_trial and not is_internal(request.key):
            log = self._scopes[request.scope]
            log.steps[request.key] = LoggedStep(request.spec, request.body)
            log.grow(0 if request.kind == "iteration" else self._cost(STEP_BYTES))

    def note_delivery(self, request: Request, result: pb.FunctionStep) -> None:
        if (log := self._scopes.get(request.scope)) and (step := log.steps.get(request.key)):
            step.spec, step.result, step.seq = request.recorded or request.spec, result, next(self._seqs)
            if request.is_skipped:
                step.spec = step.spec | {"digest": SKIPPED}
            if request.kind == "iteration":
                log.steps, log.bytes = {request.key: step}, 0
            log.grow(self._cost(len(result.payload)))

    def note_cancel(self, request: Request) -> None:
        """The cancel of a delivered result takes that back."""
        if (log := self._scopes.get(request.scope)) and (step := log.steps.get(request.key)) and step.result:
            log.bytes -= self._cost(len(step.result.payload))
            step.result, step.seq = None, 0

    def note_value(self, scope: Scope, key: str, payload: bytes) -> None:
        if self.begin_trial:
            log = self._scopes[scope]
            log.values[key] = LoggedStep({"kind": "value"}, result=pb.FunctionStep(step=key, payload=payload))
            log.grow(self._cost(len(payload)))

    def close(self, scope: Scope) -> None:
        log = self._scopes.pop(scope, None) or _ScopeLog()
        if self.begin_trial and scope.parent and (log.has_inner or (scope.body and scope.may_collect)):
            self._scopes[scope.parent].keep(scope.key, log, self._cost(STEP_BYTES))

    def is_complete(self, scope: Scope) -> bool:
        return self._scopes[scope].bytes <= MAX_BYTES

    def has_all_steps(self, *, with_closed_blocks: bool) -> bool:
        logs = self._scopes.values()
        return all(it.bytes <= MAX_BYTES and (it.inner_bytes <= MAX_BYTES or not with_closed_blocks) for it in logs)

    def admits_trials(self, scope: Scope, *, with_closed_blocks: bool) -> bool:
        """Call it once for each end, because it counts the costly ones."""
        if not self.has_all_steps(with_closed_blocks=with_closed_blocks):
            return False
        outer = (log for key, log in self._scopes.items() if scope not in key.chain())
        is_costly = sum(len(it.steps) + with_closed_blocks * len(it.inner) for it in outer) > MAX_OUTER_STEPS
        self._costly_ends += is_costly
        return not is_costly or self._costly_ends <= MAX_COSTLY_ENDS

    def open_steps(self) -> dict[str, LoggedStep]:
        """The steps of the open scopes."""
        return {key: step for log in self._scopes.values() for key, step in (log.steps | log.values).items()}

    def closed_blocks(self) -> dict[str, LoggedStep]:
        return {key: step for log in self._scopes.values() for key, step in log.inner.items()}

    def _cost(self, size: int) -> int:
        return size if self.is_limited else 0
