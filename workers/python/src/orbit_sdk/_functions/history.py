"""Rebuilds the activations and journals of a run from its history."""

from collections import defaultdict
from collections.abc import Iterator
from typing import Any

from .. import _json
from .._gen import worker_pb2 as pb
from .journal import overlap_key
from .names import blocks_around, is_internal, name_of, name_path

ATTEMPT_ENDS = {
    "StepSucceeded",
    "StepFailed",
    "StepCancelled",
    "StepSuspended",
    "StepAttemptFailed",
    "StepAttemptUncertain",
}


class History:
    def __init__(self) -> None:
        self._tasks: dict[str, pb.Task] = {}
        self._open: set[str] = set()
        self._specs: defaultdict[str, dict[str, Any]] = defaultdict(dict)
        self._results: dict[str, pb.FunctionStep] = {}
        self._unknown: set[str] = set()
        self._in_flight: set[str] = set()
        # The `seq` at which each step was added, and for each name path that of its newest signal.
        self._added: dict[str, int] = {}
        self._signals: dict[str, tuple[str, int]] = {}

    def apply(self, event: dict[str, Any]) -> None:
        kind, key = event["type"], event.get("step", "")
        scope, _, segment = key.rpartition(".")
        self._track_outcome(kind, key, event)
        self._track_overlap(kind, key, event)
        if kind == "StepAdded":
            self._specs[scope][key] = event["spec"]
        elif kind == "StepScheduled" and segment.startswith("@"):
            self._activate(scope, event)
        elif kind == "StepClosing":
            self._open.discard(key)
        elif kind in ("StepSucceeded", "StepSkipped") or (kind == "StepFailed" and "#" not in segment):
            self._resolve(key, event)
        elif kind == "ResultReleased":
            self._results[key].seq = event["seq"]
        elif kind == "WorkflowRedriven":
            for step in event["steps"]:
                self._results.pop(step, None)

    def open_functions(self) -> Iterator[tuple[pb.Task, list[pb.FunctionStep]]]:
        """Yields each activation with its full journal."""
        unknown = self._unknown.union(*map(blocks_around, self._unknown))
        for key, result in self._results.items():
            result.unknown = result.HasField("error_code") and key in unknown
        for path in sorted(self._open):
            yield self._tasks[path], list(self._journal(path))

    def _track_outcome(self, kind: str, key: str, event: dict[str, Any]) -> None:
        """Follows the engine: an attempt in doubt, or a stop in flight, makes a step unknown until it succeeds."""
        if kind == "StepDispatched" or (kind == "StepScheduled" and (event.get("child") or event.get("signal"))):
            self._in_flight.add(key)
        elif kind == "StepAdded" and event["spec"].get("kept_unknown"):
            self._unknown.add(key)
        elif kind in ATTEMPT_ENDS:
            is_stopped = kind in ("StepFailed", "StepCancelled") and key in self._in_flight
            is_child = self._specs.get(key.rpartition(".")[0], {}).get(key, {}).get("kind") == "workflow"
            self._in_flight.discard(key)
            if kind == "StepSucceeded":
                self._unknown.discard(key)
            elif is_stopped or kind == "StepAttemptUncertain" or event.get("unknown"):
                self._unknown.add(key)
            if is_child and kind == "StepFailed":
                self._unknown.add(key)

    def _track_overlap(self, kind: str, key: str, event: dict[str, Any]) -> None:
        """Adds the records of `Overlaps` that an older SDK has not made."""
        scope, name = key.rpartition(".")[0], name_of(key)
        if kind == "StepAdded" and not is_internal(key):
            self._added[key] = event["seq"]
        elif kind == "StepSucceeded" and (added := self._added.pop(key, None)):
            is_raced = self._specs.get(scope.rpartition(".")[0], {}).get(scope, {}).get("kind") == "race"
            waits = (wait for wait, seq in self._signals.values() if seq > added and name_of(wait) != name)
            if not is_raced and any(key not in blocks_around(wait) for wait in waits):
                self._specs[scope].setdefault(overlap_key(scope, name), {"kind": "value"})
            if self._specs[scope][key]["kind"] == "await":
                self._signals[name_path(key)] = key, event["seq"]

    def _activate(self, path: str, event: dict[str, Any]) -> None:
        if path not in self._tasks:
            input = _json.encode(event.get("input"))
            self._tasks[path] = pb.Task(step_id=event["step"], input=input, idempotency_key=event["idempotency_key"])
        if queue := event.get("queue"):
            self._tasks[path].task_name, self._tasks[path].contract_version = queue["task"], queue["version"]
        self._open.add(path)

    def _resolve(self, key: str, event: dict[str, Any]) -> None:
        error = event.get("error") or {}
        self._results[key] = pb.FunctionStep(
            seq=event["seq"],
            finished_at_ms=event["timestamp_ms"],
            payload=_json.encode(error.get("details") if error else event.get("output")),
            error_code=error.get("code"),
            error_message=error.get("message"),
        )

    def _journal(self, scope: str) -> Iterator[pb.FunctionStep]:
        for key, spec in self._specs.get(scope, {}).items():
            yield self._step(key, spec)
            number = 1
            while (iteration := f"{key}#{number}") in self._results:
                yield self._step(iteration, spec)
                yield from self._journal(iteration)
                number += 1
            yield from self._journal(iteration if spec["kind"] == "repeat" else key)

    def _step(self, key: str, spec: Any) -> pb.FunctionStep:
        step = pb.FunctionStep(step=key, spec=_json.encode(spec))
        step.MergeFrom(self._results.get(key, pb.FunctionStep()))
        step.finished_at_ms = spec.get("kept_at_ms", step.finished_at_ms)
        return step
