"""The keys of an agent's steps. Running executions depend on them, and so do the idempotency keys of tools.

A provider's call ids are not part of a key, because a request that is repeated after a restore gets new ones.
"""

from collections import Counter
from collections.abc import Iterable
from typing import NamedTuple
from weakref import WeakKeyDictionary

from .._errors import Failure
from .._functions.context import FunctionContext
from .._functions.loop import Scope
from .._functions.names import step_id
from .._functions.step import StepFailed


class ToolCall(NamedTuple):
    tool: str
    id: str

    @property
    def step_name(self) -> str:
        return step_id(f"tool_{self.tool}")


class Turns:
    """The model requests of one scope, and the tool calls in their responses."""

    def __init__(self) -> None:
        self._count = 0
        self._labels: dict[ToolCall, str] = {}
        self._uses: Counter[tuple[str, str]] = Counter()
        # The code and message by call id. The exception would keep its scope alive.
        self._unknown: dict[str, tuple[str, str]] = {}

    def begin(self, answered: Iterable[str]) -> str:
        """Returns the key of a request that answers these call ids, unless one has an unknown outcome."""
        for id in answered:
            if id in self._unknown:
                raise Failure(*self._unknown[id], retryable=False, unknown=True)
        self._count += 1
        return f"turn {self._count}"

    def note_calls(self, turn: str, calls: Iterable[ToolCall]) -> None:
        positions: Counter[str] = Counter()
        for call in calls:
            positions[call.step_name] += 1
            self._labels[call] = f"{turn}, call {positions[call.step_name]}"
            self._unknown.pop(call.id, None)

    def note_failure(self, call: ToolCall, error: StepFailed) -> None:
        if error.unknown:
            self._unknown[call.id] = error.code, error.message

    def key(self, name: str, call: ToolCall) -> str:
        """A call runs again after an approval. One that a tool has made itself is in no response."""
        label = self._labels.get(call, f"turn {self._count}")
        self._uses[name, label] += 1
        return label if self._uses[name, label] == 1 else f"{label}, run {self._uses[name, label]}"


_TURNS: WeakKeyDictionary[Scope, Turns] = WeakKeyDictionary()


def turns_of(ctx: FunctionContext) -> Turns:
    """Each scope counts for itself, because a replay skips the code of finished ones."""
    return _TURNS.setdefault(ctx._replay.current_scope(), Turns())
