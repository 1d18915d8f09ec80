"""The journal's sample of finished blocks, and the effects in it that the code may no longer have."""

import re
from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Any

from .._gen import worker_pb2 as pb
from .journal import EFFECTS, blocks_around, name_of
from .step import Request

INSTANCE = re.compile(r"(\.\w+)@\w+(#\d+)?")


def name_path(key: str) -> str:
    """`main.poll@1#7.get@2` becomes `main.poll.get`."""
    return INSTANCE.sub(r"\1", key)


def split_sample(steps: Sequence[pb.FunctionStep]) -> tuple[list[pb.FunctionStep], list[pb.FunctionStep]]:
    """Returns the steps that a replay must request, and the sample."""
    finished = {step.step for step in steps if step.seq}
    parts = (key.rpartition("#") for key in finished)
    iterations = sorted((repeat, int(number)) for repeat, _, number in parts if number.isdigit())
    last = dict(iterations)
    earlier = {f"{repeat}#{number}" for repeat, number in iterations if number < last[repeat]}
    sampled = earlier | {step.step for step in steps if not finished.isdisjoint(blocks_around(step.step))}
    return [it for it in steps if it.step not in sampled], [it for it in steps if it.step in sampled]


@dataclass
class SampledEffect:
    key: str
    spec: dict[str, Any]
    is_in_retired_block: bool

    def __str__(self) -> str:
        block = self.key.rpartition(".")[0]
        return f"step {self.key}, which {self.spec.get('source')} recorded in the finished block {block}"

    def describe_omission(self) -> str:
        name = name_of(self.key)
        return (
            f"the code no longer requests {self}; if it has moved, let the old code finish this run; declare a "
            f'renamed step with was="{name}", or a removed step with retired=["{name}"]; '
            "the block must reach it even if its new steps return None, and whatever other blocks do to outer variables"
        )

    def describe_doubt(self) -> str:
        if self.is_in_retired_block:
            return f"{self}, is not retired with its block"
        return f"a trial replay where new steps return None does not reach {self}"


@dataclass
class UnverifiedEffects:
    """Effects of which the trial could not tell whether they are still in their blocks."""

    effects: list[SampledEffect] = field(default_factory=list)
    # The name paths of all steps of the journal.
    recorded_paths: set[str] = field(default_factory=set)

    def describe_conflict(self, new: Request, *, is_late: bool = False) -> str | None:
        """A late step shows that the code has changed, so it needs no resemblance."""
        for effect in self.effects if new.kind in EFFECTS else ():
            if (is_late and not effect.is_in_retired_block) or self._resembles(new, effect):
                advice = "if it has moved, let the old code finish this run"
                return f"the new {new} could repeat an effect: {effect.describe_doubt()}; {advice}"
        return None

    def _resembles(self, new: Request, effect: SampledEffect) -> bool:
        if (path := name_path(new.key)) == name_path(effect.key):
            return False
        is_same_call = all(new.spec.get(it) == effect.spec.get(it) for it in ("target", "digest"))
        if name_of(effect.key) in (new.name, new.was):
            return is_same_call or path not in self.recorded_paths
        return is_same_call and new.kind != "inline"
