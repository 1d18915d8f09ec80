"""The function `interpret` without an SDK. Its code is a generator that yields while it is blocked."""

import hashlib
import json
import re
from collections import Counter
from collections.abc import Generator, Iterator
from typing import Any

from defective_worker import DEFECT, Failure, log
from orbit.worker.v1 import worker_pb2 as pb

Code = Generator[None, None, Any]
Instruction = dict[str, Any]


class ScopeFailure(Exception):
    def __init__(self, **fields: str) -> None:
        self.fields = fields


class Replay:
    def __init__(self, task: pb.Task, journal: list[pb.FunctionStep]) -> None:
        path, program = task.step_id.rpartition(".")[0], json.loads(task.input)
        self.log = program["log"]
        finished = tuple(step.step + mark for step in journal if step.seq for mark in ".#")
        sample = {re.sub(r"@[^.]+", "", step.step) for step in journal if step.step.startswith(finished)}
        if sample - set(name_paths(path, program["steps"])) and DEFECT != "ignores-sample":
            raise Failure("FUNCTION_DIVERGED")
        journal = [step for step in journal if not step.step.startswith(finished)]
        self.unrequested = {step.step: json.loads(step.spec) for step in journal}
        self.received = {step.step: step for step in journal if step.seq}
        self.delivered: dict[str, pb.FunctionStep] = {}
        self.open: set[str] = set()
        self.counts: Counter[str] = Counter()
        self.entries: list[pb.FunctionEntry] = []
        self.bodies: dict[str, Instruction] = {}
        self.code = self.close(path, self.run(path, program["steps"]))

    def advance(self) -> None:
        next(self.code, None)
        while ready := self.open & self.received.keys():
            key = min(ready, key=lambda key: key if DEFECT == "delivers-by-key" else self.received[key].seq)
            self.open.remove(key)
            self.delivered[key] = self.received.pop(key)
            next(self.code, None)
        if self.unrequested and DEFECT != "ignores-unrequested-steps":
            raise Failure("FUNCTION_DIVERGED")

    def close(self, key: str, code: Code) -> Code:
        try:
            entry = pb.FunctionEntry(action="return", step=key, payload=json.dumps((yield from code)).encode())
        except ScopeFailure as failure:
            entry = pb.FunctionEntry(action="fail", step=key, **failure.fields)
        self.entries.append(entry)

    def wait(self, key: str, code: Code | None) -> Code:
        enters = key not in self.received or DEFECT == "enters-finished-scope"
        self.open.add(key)
        while key not in self.delivered:
            if code and enters:
                next(code, None)
            yield
        if error := self.delivered[key].error_code:
            raise ScopeFailure(error_code=error) if DEFECT == "omits-cause" else ScopeFailure(cause=key)
        return json.loads(self.delivered[key].payload)

    def run(self, scope: str, steps: list[Instruction], line: str = "") -> Code:
        if line:
            log(self.log, line)
        results = []
        for step in steps:
            result = yield from self.run_one(scope, step)
            results.append(result)
        return results

    def run_one(self, scope: str, step: Instruction) -> Code:
        match step["kind"]:
            case "all":
                return (yield from gather([self.run(scope, branch) for branch in step["branches"]]))
            case "fail":
                raise ScopeFailure(error_code=step["name"])
            case "throw":
                raise Failure("UNHANDLED_ERROR")
        key = self.request(scope, step)
        match step["kind"]:
            case "scope":
                return (yield from self.wait(key, self.close(key, self.run(key, step["steps"], step["name"]))))
            case "repeat":
                return (yield from self.wait(key, self.repeat(key, step)))["value"]
            case "inline":
                self.bodies[key] = step
                if DEFECT == ("repeats-finished-body" if key in self.received else "runs-body-early"):
                    self.run_body(key)
        return (yield from self.wait(key, None))

    def run_body(self, key: str) -> bytes:
        log(self.log, self.bodies[key]["name"])
        return json.dumps(self.bodies[key]["input"]).encode()

    def request(self, scope: str, step: Instruction) -> str:
        name, payload, is_task = f"{scope}.{step['name']}", json.dumps(step.get("input")), step["kind"] == "task"
        self.counts[name] += "key" not in step or DEFECT == "counts-keyed-step"
        instance = "k" + hashlib.sha256(step["key"].encode()).hexdigest()[:32] if "key" in step else self.counts[name]
        key, spec = f"{name}@{instance}", {"kind": step["kind"], "digest": "" if DEFECT == "no-digest" else payload}
        spec |= {"target": "echo"} if is_task else {}
        if key not in self.unrequested:
            sent = payload.encode() if is_task or DEFECT == "sends-inline-input" else None
            self.entries.append(pb.FunctionEntry(action="add", step=key, spec=json.dumps(spec).encode(), payload=sent))
        elif self.unrequested.pop(key) != spec:
            raise Failure("FUNCTION_DIVERGED")
        return key

    def repeat(self, key: str, step: Instruction) -> Code:
        def iterate(scope: str, state: int) -> Code:
            yield from self.run(scope, step["steps"], f"{step['name']} {state}")
            return {"done": state == 2, "value": state + 1}

        number = next((n for n in (1, 2) if f"{key}#{n}" in self.received and DEFECT != "restarts-repeat"), 1)
        output = {"done": False, "value": 0}
        while not output["done"]:
            scope, number = f"{key}#{number}", number + 1
            self.unrequested.pop(scope, None)
            output = yield from self.wait(scope, self.close(scope, iterate(scope, output["value"])))


def name_paths(scope: str, steps: list[Instruction]) -> Iterator[str]:
    """This code is data, so it needs no trial replay to find its steps."""
    for step in steps:
        yield (path := f"{scope}.{step.get('name')}")
        yield from name_paths(path, step.get("steps", []))
        for branch in step.get("branches", []):
            yield from name_paths(scope, branch)


def gather(branches: list[Code]) -> Code:
    results: dict[Code, Any] = {}
    while True:
        for branch in branches:
            try:
                next(branch)
            except StopIteration as stop:
                results.setdefault(branch, stop.value)
        if len(results) == len(branches):
            return [results[branch] for branch in branches]
        yield
