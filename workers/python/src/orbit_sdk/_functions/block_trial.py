"""A trial replay that enters the finished blocks, to find an effect that has left its block.

It sends nothing. An error stops only the code that raised it.
"""

import heapq
import math
from bisect import bisect_right
from collections import Counter
from collections.abc import Sequence
from typing import Any

from .. import _json
from .._gen import worker_pb2 as pb
from .definition import Function
from .finished_blocks import Call, RecordedEffect, UnverifiedEffects, call_of, has_changed
from .journal import BLOCKS, EFFECTS, SKIPPED, blocks_around, name_of
from .loop import Scope
from .replay import Replay
from .step import Request
from .trials import BASE_ROUNDS, ROUNDS_PER_STEP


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
        self._blocks = {block for key in self._keys for block in blocks_around(key)}
        specs = {step.step: _json.parse(step.spec) for step in (*steps, *inner)}
        finished = {step.step for step in (*steps, *inner) if step.seq and specs[step.step]["kind"] in BLOCKS}
        if not is_sampled:
            self._blocks |= finished
        self._is_sampled = is_sampled
        self._missing = {
            key: RecordedEffect(key, specs[key], is_in_retired_block=key not in self.journal.unrequested)
            for key in (step.step for step in inner)
            if specs[key]["kind"] in EFFECTS and name_of(key) not in function._retired
        }
        self._changed: list[RecordedEffect] = []
        self._iterations: dict[str, list[int]] = {}
        parts = (key.rpartition("#") for key in self._keys | self._blocks)
        for repeat, number in sorted((repeat, int(number)) for repeat, _, number in parts if number.isdigit()):
            self._iterations.setdefault(repeat, []).append(number)
        self._last_results = {
            block: step.seq for step in sorted(inner, key=lambda it: it.seq) for block in blocks_around(step.step)
        }
        self._entered = {self.root.key}
        # The calls without a record, by `SCOPE.NAME`. They may be recorded steps with another key.
        self._unrecorded: dict[str, Counter[Call]] = {}

    def verify(self, replay: Replay) -> None:
        """Fails the real replay if an effect has left its block, and tells it which effects remain unverified."""
        self.is_mocked = replay.is_mocked
        for _ in range(BASE_ROUNDS + ROUNDS_PER_STEP * len(self._keys) if self._missing else 0):
            replay.loop.runs += 1  # The watchdog must see the progress.
            self.loop.run_until_blocked()
            if not self._missing or not self._results:
                break
            self._deliver(heapq.heappop(self._results)[2])
        if self._is_sampled:
            # The cause may be an outer variable of a block that the sample lacks.
            replay.needs_full_journal = bool(self._missing or self._changed)
        elif omitted := next(filter(self._is_omitted, self._missing.values()), None):
            replay.fail(omitted.describe_omission(), "FUNCTION_DIVERGED")
        elif effects := [*self._missing.values(), *self._changed]:
            self._match_changed_keys()
            replay.unverified = UnverifiedEffects(effects, self._keys)

    def start(self, request: Request) -> None:
        key, scope = request.key, request.scope
        self.open[key], scope.open_steps[key] = request, None
        recorded, result = self.journal.unrequested.pop(key, None), self.journal.results.get(key)
        end = self._end_of(scope.key)
        call = call_of(request.name, request.spec)
        effect = self._missing.pop(key, None) if request.kind in EFFECTS else None
        if effect and has_changed(request, effect.spec):
            effect.change, effect.new_name = "input or target", request.name
            self._changed.append(effect)
        if recorded is None:
            self._unrecorded.setdefault(key.rpartition("@")[0], Counter())[call] += 1
        if request.enter and key in self._blocks:
            self._entered.add(key)
            self._begin(request, request.spec)
        if recorded and result:
            request.is_skipped = recorded.get("digest") == SKIPPED
            self.receive(result)
        elif recorded and end < math.inf:
            return  # Its block ended without it.
        elif request.late or (end < math.inf and request.kind != "iteration"):
            request.is_skipped = True
            heapq.heappush(self._results, (self._null_position(scope.key, end), key, pb.FunctionStep(step=key)))

    def next_iteration(self, repeat: str, previous: int) -> int:
        numbers = self._iterations.get(repeat, [])
        index = bisect_right(numbers, previous)
        return numbers[index] if index < len(numbers) else previous + 1

    def end(self, scope: Scope, entry: pb.FunctionEntry) -> None:
        if not scope.is_closed:
            self._close_scope(scope)

    def fail(self, message: str, code: str = "") -> None:
        """Only the real replay judges the code."""

    def _on_bug(self, error: BaseException) -> None:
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
