"""Replays open executions against local code. No step runs, and nothing is written."""

import itertools
from collections.abc import AsyncIterator, Sequence
from typing import Any, Literal, NamedTuple

from .. import _json
from .._client import Client
from .._errors import OrbitError
from .._gen import orbit_pb2 as api
from .._gen import worker_pb2 as pb
from .._listing import ExecutionSummary
from . import resume
from .definition import Function
from .finished_blocks import split_journal
from .history import History
from .journal import EFFECTS, SKIPPED
from .names import name_of

Status = Literal["passed", "failed", "unchecked"]


class Verdict(NamedTuple):
    execution: str
    status: Status
    reason: str


async def check(client: Client, functions: Sequence[Function[Any, Any]]) -> AsyncIterator[Verdict]:
    served = {contract: function for function in functions for contract in function._contracts}
    names = {name for name, _ in served}
    for workflow in await _workflows(client, names):
        async for execution in client.list_executions(workflow=workflow, status=["RUNNING", "PAUSED"]):
            for task, journal in (await _history(client, execution)).open_functions():
                task.execution_id, task.run, task.workflow = execution.id, execution.run, workflow
                if function := served.get((task.task_name, task.contract_version)):
                    yield Verdict(execution.id, *_judge(function, task, journal))
                elif task.task_name in names:
                    reason = f"this code does not serve version {task.contract_version} of {task.task_name}"
                    yield Verdict(execution.id, "unchecked", reason)


async def _workflows(client: Client, names: set[str]) -> list[str]:
    """The workflows that declare one of these functions."""
    found, request = set(), api.ListWorkflowsRequest()
    while True:
        page = await client.stub.ListWorkflows(request)
        found |= {it.name for it in page.workflows if names.intersection(it.tasks)}
        if not page.next_cursor:
            return sorted(found)
        request.cursor = page.next_cursor


async def _history(client: Client, execution: ExecutionSummary) -> History:
    history = History()
    try:
        async for event in client.execution(execution.id).history(run=execution.run):
            history.apply(event)
    except OrbitError as error:
        if error.code != "NOT_FOUND":
            raise
        return History()  # It was deleted after the listing.
    return history


def _judge(function: Function[Any, Any], task: pb.Task, journal: list[pb.FunctionStep]) -> tuple[Status, str]:
    replay = resume.begin(function, task, journal)
    sequence = itertools.count(max((step.seq for step in journal), default=0) + 1)
    try:
        replay.advance()
        while replay.is_replaying and replay.outbox and not replay.failure:
            if (entry := replay.outbox.popleft()).spec and _json.parse(entry.spec).get("digest") == SKIPPED:
                replay.receive(pb.FunctionStep(step=entry.step, seq=next(sequence)))
                replay.advance()
        if replay.failure:
            return "failed", str(replay.failure)
        if replay.is_replaying:
            late = next(request for request in replay.open.values() if request.late_root)
            return "unchecked", f"the rest of the replay needs the result of the late {late}"
        if replay.unverified.effects:
            return "unchecked", replay.unverified.effects[0].describe_doubt()
        for step in split_journal(journal)[1]:
            if name_of(step.step) in function._retired and _json.parse(step.spec)["kind"] in EFFECTS:
                return "unchecked", f"the retired step {step.step} may have moved to code that the run has not reached"
        return "passed", ""
    finally:
        replay.close()
