"""The recorded steps that the code has not yet requested, and their comparison with its requests."""

import json
from collections.abc import Container, Iterable, Iterator
from itertools import chain, combinations, islice
from typing import Any

from .. import _json
from .._gen import worker_pb2 as pb
from .loop import Scope
from .names import blocks_around, digest, is_internal, name_of
from .retired_waits import RetiredWaits
from .step import Request

# The digest of the `value` step that records a skipped late step.
SKIPPED = "skipped"
EXCERPT_BYTES = 80
EFFECTS = ("inline", "task", "workflow", "signal")
BLOCKS = ("scope", "race", "repeat")
INPUT_FIELDS = {"digest": "input", "execution": "execution", "key": "correlation key"}
# The `excerpt` of a step without an input begins with this, if its body has captured values.
CAPTURES = "captures "
# The name of the step that records a signal during another step.
OVERLAP = "signal_overlap"
OUTER_STATE = (
    "; if the code is unchanged, it may read outer state that a finished block or a step's body has changed, "
    "such as a global: return that value from the block or step instead"
)
# Bounds the search for the null members that an input has gained.
MAX_OMISSIONS = 256


def input_fields(payload: bytes) -> dict[str, str]:
    """The `digest` and `excerpt` of an input. Running executions depend on the digest, so it must never change."""
    if payload == b"null":
        return {}
    excerpt = payload[:EXCERPT_BYTES].decode(errors="ignore") + "…" * (len(payload) > EXCERPT_BYTES)
    return {"digest": _input_digest(json.loads(payload)), "excerpt": excerpt}


def _input_digest(value: Any) -> str:
    return digest(json.dumps(value, sort_keys=True, separators=(",", ":")))


def accept_new_nulls(request: Request, recorded: dict[str, Any]) -> None:
    """Gives the request the recorded digest, if its input has only gained members that are null."""
    if recorded.get("digest") in (None, request.spec.get("digest")):
        return
    value = json.loads(request.input)
    paths = sorted(set(_null_paths(value, ())))
    subsets = chain.from_iterable(combinations(paths, size) for size in range(1, len(paths)))
    for omitted in chain([paths], islice(subsets, MAX_OMISSIONS)):
        if _input_digest(_without(value, (), set(omitted))) == recorded["digest"]:
            request.spec["digest"] = recorded["digest"]
            return


def _null_paths(value: Any, path: tuple[str, ...]) -> Iterator[tuple[str, ...]]:
    """The items of a list share their paths, because they usually have one type."""
    for name, member in value.items() if isinstance(value, dict) else ():
        yield from [(*path, name)] if member is None else _null_paths(member, (*path, name))
    for item in value if isinstance(value, list) else ():
        yield from _null_paths(item, path)


def _without(value: Any, path: tuple[str, ...], omitted: set[tuple[str, ...]]) -> Any:
    if isinstance(value, dict):
        kept = (name for name, member in value.items() if member is not None or (*path, name) not in omitted)
        return {name: _without(value[name], (*path, name), omitted) for name in kept}
    return [_without(item, path, omitted) for item in value] if isinstance(value, list) else value


def overlap_key(scope: str, name: str) -> str:
    return f"{scope}.{OVERLAP}@g{digest(name)}"


def difference(request: Request, recorded: dict[str, Any]) -> str | None:
    fields = {"kind": "kind", "target": "target"} | ({} if request.accepts_recorded else INPUT_FIELDS)
    for field, label in fields.items():
        if recorded.get(field) != request.spec.get(field):
            shown = "excerpt" if field == "digest" else field
            advice = f', or accept the recorded step with was="{request.name}"' if field in INPUT_FIELDS else ""
            advice += OUTER_STATE if field in INPUT_FIELDS else ""
            return (
                f"{request} differs in its {label}: the code has {request.spec.get(shown, 'null')}, but "
                f"{recorded.get('source')} recorded {recorded.get(shown, 'null')}; restore the code{advice}"
            )
    return None


def describe_stale_compensation(request: Request, recorded: dict[str, Any]) -> str | None:
    """For an open step. Its body would get the new input, but its compensation the recorded one."""
    if request.kind != "inline" or "compensate" not in recorded or request.spec.get("digest") == recorded.get("digest"):
        return None
    return (
        f"{request} has a new input, but it has not finished, and its compensation would get the recorded input "
        f"{recorded.get('excerpt', 'null')}; let the old code finish that step, and then redrive"
    )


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
        self.last_retired_result = 0
        # The steps that the SDK has added for itself. The code does not request them.
        self.internal: dict[str, pb.FunctionStep] = {}
        # The steps of finished blocks, if the replay enters those.
        self.inner: dict[str, dict[str, Any]] = {}
        # In a trial without a signal, the keys of the steps that it has led to. Other steps must not get them.
        self.reserved: Container[str] = ()
        # Recorded steps whose body has now captured other values, by `SCOPE.NAME` and the recorded `excerpt`.
        self._displaced: dict[tuple[str, str], str] = {}
        for step in steps:
            if is_internal(step.step):
                self.internal[step.step] = step
                continue
            spec = _json.parse(step.spec)
            if retired and any(name_of(segment) in retired for segment in step.step[len(path) :].split(".")):
                if not step.seq and spec["kind"] in BLOCKS:
                    self.open_retired_block = self.open_retired_block or step.step
                elif not step.seq and spec["kind"] not in ("task", "workflow", "signal"):
                    self.to_cancel.append(step.step)
                self.last_retired_result = max(self.last_retired_result, step.seq)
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

    def add_inner(self, steps: Iterable[pb.FunctionStep]) -> None:
        for step in steps:
            if is_internal(step.step):
                self.internal[step.step] = step
                continue
            self.inner[step.step] = _json.parse(step.spec)
            if step.seq:
                self.results[step.step] = step

    def describe_retired_overlap(self, retired: frozenset[str]) -> str | None:
        """Finds a retired step during which other code has received a signal, unless its block is retired too."""
        for key in (key for key in self.internal if retired and name_of(key) == OVERLAP):
            scope = key.rpartition(".")[0]
            name = next((name for name in retired if overlap_key(scope, name) == key), None)
            if name and retired.isdisjoint(map(name_of, scope.split(".")[1:])):
                return (
                    f"other code has received a signal during the retired step {scope}.{name}, so without that step "
                    f'the code after it could read an older value; keep "{name}" until this run has ended, if need '
                    "be with a body that does nothing"
                )
        return None

    def has(self, key: str) -> bool:
        return key in self.unrequested or key in self.inner

    def describe_reordering(self, request: Request) -> str | None:
        """Finds a loop whose order has changed, although its steps have no input to compare."""
        group, excerpt = request.key.rpartition("@")[0], request.spec.get("excerpt", "")
        recorded = (request.recorded or {}).get("excerpt", "")
        if not excerpt.startswith(CAPTURES) or excerpt == recorded or request.accepts_recorded:
            return None
        if other := self._displaced.get((group, excerpt)):
            return (
                f"{request} would repeat {other}, whose body had captured the same values; "
                "the order of these steps has changed, as that of a set does; sort it, or give each step a key"
            )
        if recorded.startswith(CAPTURES):
            self._displaced[group, recorded] = request.key
        return None

    def assign_key(self, request: Request, scope: Scope) -> None:
        """Gives the request its key in the scope, or the key that was recorded under its former name."""
        name, was = request.name, request.was
        if request.user_key is None:
            while self.reserved and f"{scope.key}.{name}@{scope.counts.get(name, 0) + 1}" in self.reserved:
                scope.count(name)
            former = str(scope.counts.get(was or name, 0) + 1)
            instance = str(scope.count(name))
        else:
            former = instance = f"k{digest(request.user_key)}"
            if scope.count(f"{name}@{instance}") > 1:
                raise ValueError(f"the key {request.user_key!r} is repeated; keys must be unique per name and scope")
        request.scope, request.key, request.accepts_recorded = scope, f"{scope.key}.{name}@{instance}", was == name
        former_key = f"{scope.key}.{was}@{former}"
        if was and not self.has(request.key) and self.has(former_key):
            request.key, request.accepts_recorded = former_key, True
            scope.count(was if request.user_key is None else f"{was}@{former}")

    def drop_below(self, key: str) -> None:
        for below in [below for below in self.unrequested if key in blocks_around(below)]:
            del self.unrequested[below]

    def describe_missing(self, new: Request | None, late_results: Iterable[pb.FunctionStep] = ()) -> str:
        """The message for code that has blocked or ended before it requested every recorded step."""
        inside = [key for key in self.unrequested if new and new.late_root in blocks_around(key)]
        key = min(inside or self.unrequested, key=lambda key: self.results[key].seq if key in self.results else 2**64)
        message = f"the code does not request step {key}, which {self.unrequested[key].get('source')} recorded"
        if new is None and (failed := next((it for it in late_results if it.HasField("error_code")), None)):
            return (
                f"the late step {failed.step} has failed with {failed.error_code}, and then {message}; catch that "
                "failure and redrive, or fail the function with `orbit redrive --action fail`"
            )
        removal = f'a removed step with retired=["{name_of(key)}"]'
        if new is None:
            return f'{message}; declare a renamed step with was="{name_of(key)}", or {removal}'
        advice = f'a new step with late="run" or late="skip", a renamed step with was="{name_of(key)}", or {removal}'
        return f"{message}, but the new {new}; declare {advice}"
