"""A trial replay that enters the finished blocks, to find a step that has left or joined one.

It sends nothing. An error stops only the code that raised it.
"""

import math
from collections import Counter
from collections.abc import Iterable, Sequence
from typing import Any

from .. import _json
from .._gen import worker_pb2 as pb
from . import background
from .definition import Function
from .finished_blocks import Call, KnownBlocks, RecordedEffect, UnverifiedEffects, call_of, has_changed
from .journal import EFFECTS
from .late import is_prompt
from .loop import Scope
from .names import blocks_around, is_internal, name_of, name_path
from .replay import Replay
from .step import Request
from .trials import BASE_ROUNDS, ROUNDS_PER_STEP

# A run loses nothing if it omits these.
HARMLESS = ("value", "publish", "attributes", "iteration")


class BlockTrial(Replay):
    def __init__(
        self,
        function: Function[Any, Any],
        task: pb.Task,
        steps: Sequence[pb.FunctionStep],
        inner: Sequence[pb.FunctionStep],
        *,
        is_sampled: bool,
    ) -> None:
        super().__init__(function, task, [*steps, *inner], None)
        self.is_trial = self.loop.is_silent = True
        self._keys = {step.step for step in (*steps, *inner)}
        self.entered = KnownBlocks([*steps, *inner], is_sampled=is_sampled)
        self._is_sampled = is_sampled
        specs = {step.step: _json.parse(step.spec) for step in inner if not is_internal(step.step)}
        self._missing = {
            key: RecordedEffect(key, spec, is_in_retired_block=key not in self.journal.unrequested)
            for key, spec in specs.items()
            if spec["kind"] in EFFECTS and name_of(key) not in function._retired
        }
        self._missing_counts = Counter(block for key in self._missing for block in blocks_around(key))
        self._changed: list[RecordedEffect] = []
        self._last_results = {
            block: step.seq for step in sorted(inner, key=lambda it: it.seq) for block in blocks_around(step.step)
        }
        self._entered = {self.root.key}
        # The calls without a record, by `SCOPE.NAME`. They may be recorded steps with another key.
        self._unrecorded: dict[str, Counter[Call]] = {}
        # For a block that has succeeded, the undeclared new steps that its code has waited for.
        self._added: dict[str, list[Request]] = {}
        # For each name path of late steps, `seen` and the turn of its last request.
        self._prompt: dict[str, tuple[int, int]] = {}

    def verify(self, replay: Replay) -> None:
        """Fails the real replay if a step has left or joined a finished block, and tells it what else is in those."""
        for _ in range(BASE_ROUNDS + ROUNDS_PER_STEP * len(self._keys)):
            replay.loop.runs += 1  # The watchdog must see the progress.
            self.run_turn()
            if (request := self.results.peek()) and self._is_undeclared(request):
                self._added.setdefault(request.scope.key, []).append(request)
            if not self.results.deliver_next():
                break
        replay.has_outer_writes |= self.has_outer_writes
        self.signals.report(self.task.execution_id)
        self._match_changed_keys()
        added = next(filter(self._is_addition, (it for steps in self._added.values() for it in steps)), None)
        if self._is_sampled:
            # The cause may be an outer variable of a block that the sample lacks.
            replay.needs_full_journal = bool(self._missing or self._changed or added or replay.has_outer_writes)
        elif omitted := next(filter(self._is_omitted, self._missing.values()), None):
            replay.fail(omitted.describe_omission(), "FUNCTION_DIVERGED")
        elif added:
            replay.fail(_describe_addition(added), "FUNCTION_DIVERGED")
        elif effects := [*self._missing.values(), *self._changed]:
            replay.unverified = UnverifiedEffects(effects, self._keys)

    def start(self, request: Request) -> None:
        key, scope = request.key, request.scope
        self.open[key], scope.open_steps[key] = request, None
        recorded, result = self.journal.unrequested.pop(key, None), self.journal.results.get(key)
        end = self._end_of(scope.key)
        background.note_start(self, request)
        if recorded is None:
            self._unrecorded.setdefault(key.rpartition("@")[0], Counter())[call_of(request.name, request.spec)] += 1
        else:
            self.note_recorded(request, recorded)
            self._compare(request)
        if request.enter and self.entered and key in self.entered:
            self._entered.add(key)
            self.begin(request, request.spec)
        if recorded and result:
            self.receive(result)
        elif recorded and end < math.inf:
            return  # Its block ended without it.
        elif self.listeners.is_ending(scope) and not request.late:
            return  # The block has ended as soon as its listeners were idle.
        elif request.late and is_prompt(request) and self._may_be_prompt(request):
            self.results.add_null(request, 0)
        elif self._has_succeeded(scope) and not request.late and not request.is_timer:
            # The block waits for this step only if it is still open after all its recorded results.
            self.results.add_null(request, end - 0.5)
        elif request.late or (end < math.inf and request.kind != "iteration" and self._missing_counts[scope.key]):
            self.results.add_null(request, self._null_position(scope.key, end))

    def _may_be_prompt(self, late: Request) -> bool:
        """False in a loop of only late steps, which would keep every recorded result from its turn."""
        seen, turn = self._prompt.get(path := name_path(late.key), (-1, 0))
        self._prompt[path] = self.results.seen, self.turn
        return seen != self.results.seen or turn == self.turn

    def has_unrequested_in(self, scope: Scope) -> bool:
        return self._missing_counts[scope.key] > 0

    def _compare(self, request: Request) -> None:
        if request.kind not in EFFECTS or not (effect := self._missing.pop(request.key, None)):
            return
        self._missing_counts.subtract(blocks_around(request.key))
        if has_changed(request, effect.spec):
            effect.change, effect.new_name = "input or target", request.name
            self._changed.append(effect)

    def _has_succeeded(self, scope: Scope) -> bool:
        result = self.journal.results.get(scope.key)
        return scope.kind in ("scope", "iteration") and result is not None and not result.HasField("error_code")

    def _is_undeclared(self, request: Request) -> bool:
        is_new = request.recorded is None and not request.late and request.kind not in HARMLESS
        return is_new and self._has_succeeded(request.scope) and not self.listeners.is_ending(request.scope)

    def _is_addition(self, request: Request) -> bool:
        """False if it may be a recorded step with another key."""
        group = request.key.rpartition("@")[0]
        return not any(key.startswith(f"{group}@") for key in self._missing)

    def end(self, scope: Scope, entry: pb.FunctionEntry, unhandled: Iterable[str] = ()) -> None:
        if not scope.is_closed:
            self._close_scope(scope)

    def fail(self, message: str, code: str = "") -> None:
        """Only the real replay judges the code."""

    def on_bug(self, error: BaseException) -> None:
        """The effects that the code has not reached remain missing."""

    def _match_changed_keys(self) -> None:
        """An effect is still in its block if that makes the same call with the same name."""
        for effect in self._missing.values():
            if (calls := self._unrecorded.get(effect.key.rpartition("@")[0])) and calls[effect.call]:
                calls[effect.call] -= 1
                effect.change = "key"

    def _end_of(self, block: str) -> float:
        """The position of the result of this block, or of the innermost finished one around it."""
        results = map(self.journal.results.get, [block, *reversed(blocks_around(block))])
        return next((result.seq for result in results if result), math.inf)

    def _null_position(self, block: str, end: float) -> float:
        """A None follows the results in its block, so that it wins no race, and precedes what stopped the block."""
        return end if end == math.inf else self._last_results.get(block, 0) + 0.5

    def _is_omitted(self, effect: RecordedEffect) -> bool:
        step = effect.key
        while (block := blocks_around(step)[-1]) not in self._entered:
            step = block
        is_excused = effect.is_in_retired_block or step.rpartition("@")[0] in self._unrecorded
        return self._end_of(block) < math.inf and not is_excused


def _describe_addition(new: Request) -> str:
    return (
        f"the code requests the new {new} in the finished block {new.scope.key}, so it would never run; "
        "if it has moved there, move it back or let the old code finish this run; "
        'if this run does not need it, declare it with late="skip"'
    )
