"""Prepares the replay of a journal, with the trials that precede it."""

import contextvars
from collections.abc import Sequence
from contextlib import closing
from functools import partial
from typing import Any

from .. import _json
from .._errors import Failure
from .._gen import worker_pb2 as pb
from . import background, blocks, ordered_set
from .block_trial import BlockTrial
from .context import FunctionContext
from .current import CURRENT_FUNCTION
from .definition import Function
from .finished_blocks import KnownBlocks, blocks_without_waits, split_journal
from .journal import BLOCKS
from .kept_signals import without_returned
from .names import name_path
from .replay import Replay
from .signal_trial import SignalTrial
from .step_log import Records
from .trials import Trials


def begin(
    function: Function[Any, Any], task: pb.Task, steps: Sequence[pb.FunctionStep], *, is_sampled: bool = False
) -> Replay:
    """Returns a replay of these recorded steps. Its first `advance` starts the code."""
    ordered_set.install()
    return _Resumption(function, task, steps, is_sampled=is_sampled).replay


class _Resumption:
    def __init__(
        self, function: Function[Any, Any], task: pb.Task, steps: Sequence[pb.FunctionStep], *, is_sampled: bool
    ) -> None:
        self._function, self._task, self._is_sampled = function, task, is_sampled
        self._steps, inner = split_journal(steps)
        self._inner = without_returned(inner, self._steps)
        self._has_signals = bool(function._uses.lists["signals"] or function._uses.lists["keyed_signals"])
        self._entered: KnownBlocks | None = None
        self.replay = replay = self._new_replay(Trials(self._begin_trial, len(self._steps)))
        if self._has_signals:
            replay.log.begin_trial = partial(_begin_signal_trial, replay)
        if function._retired:
            harmless = blocks_without_waits(self._inner)
            replay.journal.retired_waits.discard(lambda key: name_path(key) in harmless)
        # A block without steps can change an outer variable too. The steps after it then have no build.
        specs = [(step.seq, _json.parse(step.spec)) for step in (() if self._inner or is_sampled else self._steps)]
        has_blocks = any(seq and spec["kind"] in BLOCKS for seq, spec in specs)
        if self._inner or (has_blocks and not all("build_id" in spec for _, spec in specs)):
            replay.verify_blocks = self._verify_blocks

    def _new_replay(self, trials: Trials | None) -> Replay:
        _spawn_code(replay := Replay(self._function, self._task, self._steps, trials))
        if self._has_signals:
            replay.listeners.note_waits(self._steps, are_finished=False)
        replay.listeners.note_waits(self._inner)
        return replay

    def _begin_trial(self) -> Replay:
        self._enter_blocks(trial := self._new_replay(None))
        trial.loop.is_silent = True
        return trial

    def _enter_blocks(self, replay: Replay) -> None:
        if self._entered:
            replay.entered = self._entered
            replay.journal.add_inner(self._inner)

    def _verify_blocks(self) -> None:
        replay = self.replay
        with closing(
            BlockTrial(self._function, self._task, self._steps, self._inner, is_sampled=self._is_sampled)
        ) as trial:
            _spawn_code(trial)
            trial.verify(replay)
        if replay.has_outer_writes and not (replay.failure or replay.needs_full_journal):
            self._entered = trial.entered
            # A run that has once skipped the blocks may have recorded steps that only such a replay requests.
            with closing(self._begin_trial()) as entering:
                entering.is_trial = True
                entering.advance()
                self._entered = None if entering.failure else self._entered
        self._enter_blocks(replay)


def _begin_signal_trial(replay: Replay, steps: Records, closed_blocks: Records) -> SignalTrial:
    _spawn_code(trial := SignalTrial(replay, steps, closed_blocks))
    return trial


def _spawn_code(replay: Replay) -> None:
    function, task = replay.function, replay.task

    def decode() -> Any:
        return function._decode(_json.parse(task.input), "input")

    async def main() -> Any:
        try:
            input = replay.results.with_recorded_defaults(replay.root, "input", task.input, decode)
        except ValueError as error:
            if replay.is_replaying:
                replay.fail(f"the code no longer accepts the execution's input: {error}", "FUNCTION_DIVERGED")
            raise Failure("INVALID_INPUT", str(error)) from None
        CURRENT_FUNCTION.set(ctx := FunctionContext(replay))
        return await function.code(input, ctx)

    background.spawn(replay, replay.root, partial(blocks.run_body, replay, main), contextvars.Context())
