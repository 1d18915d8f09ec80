"""Keeps a run from waiting for a signal that a retired step has consumed.

The journal does not say which code added a step. A later result therefore does not prove that the signal was handled.
"""

from collections.abc import Callable
from typing import Any

from .._gen import worker_pb2 as pb
from .step import Request


class RetiredWaits:
    """The retired steps that are open or have succeeded, and may have consumed a signal."""

    def __init__(self) -> None:
        self._specs: dict[str, dict[str, Any]] = {}

    def add(self, step: pb.FunctionStep, spec: dict[str, Any]) -> None:
        self._specs[step.step] = spec
        self.update(step)

    def update(self, result: pb.FunctionStep) -> None:
        if result.HasField("error_code"):
            self._specs.pop(result.step, None)

    def discard(self, matches: Callable[[str], bool]) -> None:
        self._specs = {key: spec for key, spec in self._specs.items() if not matches(key)}

    def describe_conflict(self, new: Request) -> str | None:
        if new.kind != "await" or new.was:
            return None
        for key, spec in self._specs.items():
            if spec["kind"] != "await" or all(spec.get(field) == new.spec.get(field) for field in ("target", "key")):
                return (
                    f"the retired step {key} may consume, or have consumed, the signal for the new {new}; "
                    "declare a replacement with was=… instead of retired, "
                    f'or a wait for a further signal with was="{new.name}"'
                )
        return None
