"""The checks for which an SDK needs a trial replay. This code is data, so its steps can simply be listed."""

import json
import re
from collections.abc import Iterable
from typing import Any

from defective_worker import DEFECT, Failure
from orbit.worker.v1 import worker_pb2 as pb

Instruction = dict[str, Any]


def check_finished_blocks(path: str, steps: list[Instruction], inner: list[pb.FunctionStep]) -> None:
    code = by_name_path(path, steps)
    digests = {name_path(step.step): json.loads(step.spec)["digest"] for step in inner}
    if digests.keys() - code.keys() and DEFECT != "ignores-sample":
        raise Failure("FUNCTION_DIVERGED")
    blocks = tuple(name.rpartition(".")[0] + "." for name in digests if name.count(".") > 1)
    for name, step in code.items():
        is_new = name not in digests and name.startswith(blocks)
        is_changed = name in digests and digests[name] != json.dumps(step.get("input"))
        if (is_new and DEFECT == "reports-new-step") or (is_changed and DEFECT == "reports-changed-input"):
            raise Failure("FUNCTION_DIVERGED")


def check_late_step(path: str, steps: list[Instruction], unrequested: Iterable[str]) -> None:
    if set(map(name_path, unrequested)) - by_name_path(path, steps).keys() and DEFECT != "no-trial":
        raise Failure("FUNCTION_DIVERGED")


def name_path(key: str) -> str:
    return re.sub(r"@[^.]+", "", key)


def by_name_path(scope: str, steps: list[Instruction]) -> dict[str, Instruction]:
    found = {}
    for step in steps:
        path = f"{scope}.{step.get('name')}"
        found |= {path: step} | by_name_path(path, step.get("steps", []))
        for branch in step.get("branches", []):
            found |= by_name_path(scope, branch)
    return found
