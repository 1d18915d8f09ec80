"""The finished blocks of a journal, and the effects in them that the code may no longer have."""

from bisect import bisect_right
from collections import defaultdict
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from typing import Any, Literal

from .. import _json
from .._gen import worker_pb2 as pb
from .journal import BLOCKS, EFFECTS, INPUT_FIELDS
from .names import blocks_around, name_of, name_path
from .step import Request

IF_MOVED = "if it has moved, let the old code finish this run"
IF_UNCHANGED = (
    "if the code is unchanged, the block reads an outer variable that skipped blocks change: let it reach the step "
    "without that variable, for example from the state of its repeat, and redrive"
)

Call = tuple[str | None, ...]


class KnownBlocks:
    """The blocks and iterations that a replay can enter, because the journal has all their steps."""

    def __init__(self, steps: Sequence[pb.FunctionStep], *, is_sampled: bool) -> None:
        self._keys = {block for step in steps for block in blocks_around(step.step)}
        if not is_sampled:
            self._keys |= {step.step for step in steps if step.seq and _json.parse(step.spec)["kind"] in BLOCKS}
        self._iterations: dict[str, list[int]] = {}
        parts = (key.rpartition("#") for key in self._keys.union(step.step for step in steps))
        for repeat, number in sorted((repeat, int(number)) for repeat, _, number in parts if number.isdigit()):
            self._iterations.setdefault(repeat, []).append(number)

    def __contains__(self, key: str) -> bool:
        return key in self._keys

    def next_iteration(self, repeat: str, previous: int) -> int:
        numbers = self._iterations.get(repeat, [])
        index = bisect_right(numbers, previous)
        return numbers[index] if index < len(numbers) else previous + 1


def split_journal(steps: Sequence[pb.FunctionStep]) -> tuple[list[pb.FunctionStep], list[pb.FunctionStep]]:
    """Returns the steps that a replay must request, and those of the finished blocks."""
    finished = {step.step for step in steps if step.seq}
    parts = (key.rpartition("#") for key in finished)
    iterations = sorted((repeat, int(number)) for repeat, _, number in parts if number.isdigit())
    last = dict(iterations)
    earlier = {f"{repeat}#{number}" for repeat, number in iterations if number < last[repeat]}
    inner = earlier | {step.step for step in steps if not finished.isdisjoint(blocks_around(step.step))}
    return [it for it in steps if it.step not in inner], [it for it in steps if it.step in inner]


def blocks_without_waits(inner: Sequence[pb.FunctionStep]) -> set[str]:
    """The name paths of finished blocks that have steps, but no wait for a signal. A sample has every name path."""
    waits = [step for step in inner if _json.parse(step.spec)["kind"] == "await"]
    with_steps, with_waits = (
        {path for it in steps for path in blocks_around(name_path(it.step))} for steps in (inner, waits)
    )
    return with_steps - with_waits


def call_of(name: str, spec: dict[str, Any]) -> Call:
    """The target and input of an effect. An inline step has no target, so its name stands for one."""
    return spec["kind"], name if spec["kind"] == "inline" else spec.get("target"), *map(spec.get, INPUT_FIELDS)


def has_changed(request: Request, recorded: dict[str, Any]) -> bool:
    return recorded["kind"] in EFFECTS and call_of("", request.spec) != call_of("", recorded)


@dataclass
class RecordedEffect:
    key: str
    spec: dict[str, Any]
    is_in_retired_block: bool
    # Set if its block still requests it, with this difference.
    change: Literal["input or target", "key"] | None = None
    # The name under which the code requests it now.
    new_name: str | None = None

    @property
    def call(self) -> Call:
        return call_of(name_of(self.key), self.spec)

    def __str__(self) -> str:
        block = self.key.rpartition(".")[0]
        return f"step {self.key}, which {self.spec.get('source')} recorded in the finished block {block}"

    def describe_omission(self) -> str:
        name = name_of(self.key)
        return (
            f'the code no longer requests {self}; {IF_MOVED}; declare a renamed step with was="{name}", or a removed '
            f'step with retired=["{name}"]; the block must reach it even if its new steps return None; {IF_UNCHANGED}'
        )

    def describe_doubt(self) -> str:
        if self.change:
            return f"step {self.key}, which {self.spec.get('source')} recorded, now has another {self.change}"
        if self.is_in_retired_block:
            return f"{self}, is not retired with its block"
        return f"a trial replay where new steps return None does not reach {self}"

    def describe_repetition(self, new: Request) -> str:
        advice = IF_UNCHANGED
        if self.is_in_retired_block:
            advice = f'if it is removed, add "{name_of(self.key)}" to retired'
        elif self.change == "input or target":
            advice = f'if both are meant to run, retire "{name_of(self.key)}", and rename it with late="skip"; {advice}'
        return f"the new {new} could repeat an effect: {self.describe_doubt()}; {IF_MOVED}; {advice}"


class UnverifiedEffects:
    """Effects that the code does not request as recorded, so that they may have moved."""

    def __init__(self, effects: Sequence[RecordedEffect] = (), recorded_keys: Iterable[str] = ()) -> None:
        self.effects: list[RecordedEffect] = []
        self._recorded_paths = set(map(name_path, recorded_keys))
        self._unreached = next((it for it in effects if not it.change and not it.is_in_retired_block), None)
        # For a call or a name, one effect per name path. A new step with that path is just another instance.
        self._index: defaultdict[Call | str, dict[str, RecordedEffect]] = defaultdict(dict)
        for effect in effects:
            self.add(effect)

    def add(self, effect: RecordedEffect) -> None:
        self.effects.append(effect)
        name, path = name_of(effect.key), "" if effect.change == "input or target" else name_path(effect.key)
        traits: list[Call | str] = [effect.call, call_of(effect.new_name or name, effect.spec)]
        for trait in traits if effect.change else [*traits, name]:
            self._index[trait].setdefault(path, effect)

    def add_accepted(self, request: Request, recorded: dict[str, Any]) -> None:
        """`was` has accepted another input, so the recorded call may now be elsewhere."""
        effect = RecordedEffect(request.key, recorded, is_in_retired_block=False, new_name=request.name)
        effect.change = "input or target"
        self.add(effect)

    def describe_conflict(self, new: Request, *, is_late: bool = False) -> str | None:
        """A late step shows that the code has changed, so it needs no resemblance to an unreached effect."""
        if not self.effects or new.kind not in EFFECTS:
            return None
        path, names = name_path(new.key), list(filter(None, (new.name, new.was)))
        traits: list[Call | str] = [call_of(name, new.spec) for name in names]
        if path not in self._recorded_paths:
            traits += [*names, call_of(new.name, new.spec | {"kind": "inline"})]
        similar = (it for trait in traits for own_path, it in self._index.get(trait, {}).items() if own_path != path)
        effect = next(similar, self._unreached if is_late else None)
        return effect.describe_repetition(new) if effect else None
