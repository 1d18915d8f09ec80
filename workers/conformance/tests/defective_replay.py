"""Replay without an SDK. The code is a generator that yields while it is blocked."""

import hashlib
import json
from collections import Counter
from collections.abc import Generator
from typing import Any

from defective_trial import Instruction, check_finished_blocks, check_late_step
from defective_worker import DEFECT, Failure
from orbit.worker.v1 import worker_pb2 as pb

Code = Generator[None, None, Any]


class ScopeFailure(Exception):
    def __init__(self, **fields: str) -> None:
        self.fields = fields


class Replay:
    def __init__(self, task: pb.Task, journal: list[pb.FunctionStep]) -> None:
        self.path = task.step_id.rpartition(".")[0]
        self.program = json.loads(task.input)
        finished = tuple(step.step + mark for step in journal if step.seq for mark in ".#")
        check_finished_blocks(self.path, self.program["steps"], [it for it in journal if it.step.startswith(finished)])
        journal = [step for step in journal if not step.step.startswith(finished)]
        for step in journal:
            step.is_revocable &= DEFECT != "delivers-recorded-revoked"
        self.unrequested = {step.step: json.loads(step.spec) for step in journal}
        self.received = {step.step: step for step in journal if step.seq}
        self.delivered: dict[str, pb.FunctionStep] = {}
        self.open: set[str] = set()
        self.cancelled: set[str] = set()
        self.late: set[str] = set()
        self.seen = 0
        self.counts: Counter[str] = Counter()
        self.entries: list[pb.FunctionEntry] = []
        self.running: list[Code] = []

    def advance(self) -> None:
        self.resume()
        while ready := list(filter(self.is_deliverable, self.open & self.received.keys())):
            key = min(ready, key=lambda key: key if DEFECT == "delivers-by-key" else self.received[key].seq)
            self.open.remove(key)
            self.delivered[key] = self.received.pop(key)
            self.seen = self.delivered[key].seq
            self.resume()
        if self.unrequested and not self.late & self.open and DEFECT != "ignores-unrequested-steps":
            raise Failure("FUNCTION_DIVERGED")

    def resume(self) -> None:
        for code in self.running:
            next(code, None)

    def is_deliverable(self, key: str) -> bool:
        return not (key in self.cancelled and self.received[key].is_revocable) or DEFECT == "delivers-revoked"

    def only(self) -> list[str]:
        return list(self.late) if self.unrequested and DEFECT != "omits-only" else []

    def emit(self, **fields: Any) -> None:
        entry = pb.FunctionEntry(**fields)
        if DEFECT == "seen-is-cursor":
            entry.seen = max([self.seen, *(result.seq for result in self.received.values())])
        elif DEFECT != "first-version" and (DEFECT != "omits-seen" or entry.action != "complete"):
            entry.seen = self.seen
        self.entries.append(entry)

    def close(self, key: str, code: Code) -> Code:
        try:
            output = yield from code
        except ScopeFailure as failure:
            self.emit(action="fail", step=key, **failure.fields)
        else:
            self.emit(action="return", step=key, payload=json.dumps(output).encode())

    def wait(self, key: str, code: Code | None = None) -> Code:
        enters = key not in self.received or DEFECT == "enters-finished-scope"
        self.open.add(key)
        while key not in self.delivered:
            if code and enters:
                next(code, None)
            yield
        if error := self.delivered[key].error_code:
            raise ScopeFailure(error_code=error) if DEFECT == "omits-cause" else ScopeFailure(cause=key)
        return json.loads(self.delivered[key].payload)

    def cancel(self, key: str) -> None:
        result = self.received.get(key)
        if result or DEFECT != "delivers-overtaking-result":
            self.cancelled.add(key)
        is_final = result is not None and not result.is_revocable
        local_defect = "omits-cancel" if result is None else "drops-final-result" if is_final else "revokes-locally"
        if local_defect == DEFECT:
            self.received[key] = pb.FunctionStep(step=key, seq=self.seen, error_code="STEP_CANCELLED")
        elif not is_final:
            self.emit(action="cancel", step=key)

    def request(self, scope: str, step: Instruction, spec: dict[str, Any]) -> str:
        name = f"{scope}.{step['name']}"
        payload = json.dumps(step.get("input"))
        self.counts[name] += "key" not in step or DEFECT == "counts-keyed-step"
        instance = "k" + hashlib.sha256(step["key"].encode()).hexdigest()[:32] if "key" in step else self.counts[name]
        key = f"{name}@{instance}"
        spec = spec | {"digest": "" if DEFECT == "no-digest" else payload}
        if recorded := self.unrequested.pop(key, None):
            if recorded["digest"] != "skipped" and not spec.items() <= recorded.items():
                raise Failure("FUNCTION_DIVERGED")
            return key
        if self.skips(key, step.get("late", "run" if DEFECT == "late-by-default" else None)):
            spec = {"kind": "value", "digest": "" if DEFECT == "omits-skipped-digest" else "skipped"}
        sent = payload.encode() if spec["kind"] in ("task", "reply") or DEFECT == "sends-inline-input" else None
        label = None if DEFECT in ("omits-label", "first-version") else step.get("key")
        self.emit(action="add", step=key, spec=json.dumps(spec).encode(), payload=sent, label=label)
        return key

    def skips(self, key: str, late: str | None) -> bool:
        if late and self.unrequested:
            check_late_step(self.path, self.program["steps"], self.unrequested)
            self.late.add(key)
        return late == "skip" and (key in self.late or DEFECT == "always-skips") and DEFECT != "never-skips"
