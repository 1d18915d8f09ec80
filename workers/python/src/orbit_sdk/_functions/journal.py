"""The recorded steps that the code has not yet requested, and their comparison with its requests."""

import hashlib
import json
from collections.abc import Iterable
from typing import Any

from .. import _json
from .._gen import worker_pb2 as pb
from .loop import Scope
from .retired_waits import RetiredWaits
from .step import Request

# The digest of the `value` step that records a skipped late step.
SKIPPED = "skipped"
EXCERPT_BYTES = 80
EFFECTS = ("inline", "task", "workflow", "signal")
BLOCKS = ("scope", "race", "repeat")
INPUT_FIELDS = {"digest": "input", "execution": "execution", "key": "correlation key"}


def input_fields(payload: bytes) -> dict[str, str]:
    """The `digest` and `excerpt` of an input. Running executions depend on the digest, so it must never change."""
    if payload == b"null":
        return {}
    canonical = json.dumps(json.loads(payload), sort_keys=True, separators=(",", ":"))
    excerpt = payload[:EXCERPT_BYTES].decode(errors="ignore") + "…" * (len(payload) > EXCERPT_BYTES)
    return {"digest": digest(canonical), "excerpt": excerpt}


def digest(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()[:32]


def name_of(key: str) -> str:
    return key.rpartition(".")[2].partition("@")[0]


def blocks_around(key: str) -> list[str]:
    return [key[:index] for index, character in enumerate(key) if character in ".#"]


def difference(request: Request, recorded: dict[str, Any]) -> str | None:
    fields = {"kind": "kind", "target": "target"} | ({} if request.accepts_recorded else INPUT_FIELDS)
    for field, label in fields.items():
        if recorded.get(field) != request.spec.get(field):
            shown = "excerpt" if field == "digest" else field
            advice = f', or accept the recorded step with was="{request.name}"' if field in INPUT_FIELDS else ""
            return (
                f"{request} differs in its {label}: the code has {request.spec.get(shown, 'null')}, but "
                f"{recorded.get('source')} recorded {recorded.get(shown, 'null')}; restore the code{advice}"
            )
    return None


class Journal:
    """Steps leave it as the code requests them. The replay is complete when `unrequested` is empty."""

    def __init__(self, path: str, steps: Iterable[pb.FunctionStep], retired: frozenset[str]) -> None:
        self.unrequested: dict[str, dict[str, Any]] = {}
        self.results: dict[str, pb.FunctionStep] = {}
        self.finished_iterations: dict[str, int] = {}
        # Open retired steps that need the removed code, or that would consume a signal.
        self.to_cancel: list[str] = []
        # Stopping such a block would compensate the steps that it has finished.
        self.open_retired_block: str | None = None
        self.retired_waits = RetiredWaits()
        for step in steps:
            spec = _json.parse(step.spec)
            if retired and any(name_of(segment) in retired for segment in step.step[len(path) :].split(".")):
                if not step.seq and spec["kind"] in BLOCKS:
                    self.open_retired_block = self.open_retired_block or step.step
                elif not step.seq and spec["kind"] not in ("task", "workflow", "signal"):
                    self.to_cancel.append(step.step)
                # A finished block may have waits.
                if spec["kind"] == "await" or (spec["kind"] in BLOCKS and step.seq):
                    self.retired_waits.add(step, spec)
                continue
            self.unrequested[step.step] = spec
            if step.seq:
                self.results[step.step] = step
            repeat, _, number = step.step.rpartition("#")
            if number.isdigit():
                self.finished_iterations[repeat] = int(number)

    def assign_key(self, request: Request, scope: Scope) -> None:
        """Gives the request its key in the scope, or the key that was recorded under its former name."""
        name, was = request.name, request.was
        if request.user_key is None:
            former = str(scope.counts.get(was or name, 0) + 1)
            instance = str(scope.count(name))
        else:
            former = instance = f"k{digest(request.user_key)}"
            if scope.count(f"{name}@{instance}") > 1:
                raise ValueError(f"the key {request.user_key!r} is repeated; keys must be unique per name and scope")
        request.scope, request.key, request.accepts_recorded = scope, f"{scope.key}.{name}@{instance}", was == name
        former_key = f"{scope.key}.{was}@{former}"
        if was and request.key not in self.unrequested and former_key in self.unrequested:
            request.key, request.accepts_recorded = former_key, True
            scope.count(was if request.user_key is None else f"{was}@{former}")

    def drop_below(self, key: str) -> None:
        for below in [below for below in self.unrequested if key in blocks_around(below)]:
            del self.unrequested[below]

    def describe_missing(self, new: Request | None) -> str:
        """The message for code that has blocked or ended before it requested every recorded step."""
        inside = [key for key in self.unrequested if new and new.late_root in blocks_around(key)]
        key = min(inside or self.unrequested, key=lambda key: self.results[key].seq if key in self.results else 2**64)
        message = f"the code does not request step {key}, which {self.unrequested[key].get('source')} recorded"
        removal = f'a removed step with retired=["{name_of(key)}"]'
        if new is None:
            return f'{message}; declare a renamed step with was="{name_of(key)}", or {removal}'
        advice = f'a new step with late="run" or late="skip", a renamed step with was="{name_of(key)}", or {removal}'
        return f"{message}, but the new {new}; declare {advice}"
