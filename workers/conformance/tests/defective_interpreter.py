"""The instructions of the function `interpret`."""

import json
from typing import Any

from defective_replay import Code, Replay, ScopeFailure
from defective_trial import Instruction
from defective_worker import DEFECT, Failure, log
from orbit.worker.v1 import worker_pb2 as pb


class Interpreter(Replay):
    def __init__(self, task: pb.Task, journal: list[pb.FunctionStep]) -> None:
        super().__init__(task, journal)
        self.bodies: dict[str, Instruction] = {}
        self.running.append(self.close(self.path, self.run(self.path, self.program["steps"])))

    def run(self, scope: str, steps: list[Instruction], line: str = "") -> Code:
        if line:
            log(self.program["log"], line)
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
            case "cancel":
                return (yield from self.cancel_after(scope, step["step"], step["steps"]))
            case "timeout":
                timer = {"kind": "sleep", "name": "timer", "ms": step["ms"]}
                return (yield from self.cancel_after(scope, step["step"], [timer]))
        return (yield from self.finish(scope, self.request(scope, step, spec_of(step)), step))

    def finish(self, scope: str, key: str, step: Instruction) -> Code:
        match step["kind"]:
            case "scope":
                return (yield from self.wait(key, self.close(key, self.run(key, step["steps"], step["name"]))))
            case "repeat":
                return (yield from self.wait(key, self.repeat(key, step)))["value"]
            case "race":
                branches = gather([self.run_one(key, branch) for branch in step["steps"]])
                if DEFECT == "keeps-loser":
                    self.running.append(branches)
                return (yield from self.wait(key, branches))
            case "reply":
                payload = yield from self.wait(key)
                spec = {"kind": "reply", "target": "ping" if DEFECT == "replies-to-name" else key}
                return (yield from self.wait(self.request(scope, {"name": "reply", "input": payload}, spec)))
            case "inline":
                self.bodies[key] = step
                if DEFECT == ("repeats-finished-body" if key in self.received else "runs-body-early"):
                    self.run_body(key)
        return (yield from self.wait(key))

    def run_body(self, key: str) -> bytes:
        log(self.program["log"], self.bodies[key]["name"])
        return json.dumps(self.bodies[key]["input"]).encode()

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

    def cancel_after(self, scope: str, step: Instruction, steps: list[Instruction]) -> Code:
        def trigger() -> Code:
            yield from self.run(scope, steps)
            self.cancel(key)

        key = self.request(scope, step, spec_of(step))
        try:
            return (yield from gather([self.finish(scope, key, step), trigger()]))[0]
        except ScopeFailure:
            return self.delivered[key].error_code


def spec_of(step: Instruction) -> dict[str, Any]:
    match step["kind"]:
        case "task":
            return {"kind": "task", "target": "echo"}
        case "wait" if "correlation_key" in step:
            key = {} if DEFECT == "omits-correlation-key" else {"key": step["correlation_key"]}
            return {"kind": "await", "target": "keyed_ping", "timeout_ms": step["timeout_ms"]} | key
        case "wait" | "reply":
            return {"kind": "await", "target": "ping"}
        case "sleep":
            return {"kind": "sleep", "ms": step["ms"]}
    return {"kind": step["kind"]}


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
