"""The worker of `orbit test` and `orbit explore`: one JSON object per line, over standard input and output."""

import json
import os
import sys
from collections.abc import Iterable, Sequence
from typing import Any, BinaryIO

from .. import _failures, _messages
from .._gen import worker_pb2 as pb
from . import document, resume
from .defaults import Generated
from .definition import Function
from .finished_blocks import split_journal
from .replay import Replay

TASK_FIELDS = {"version": "contract_version", "workflow_name": "workflow"}
JSON_FIELDS = ("input", "spec", "payload")


def take_streams() -> tuple[BinaryIO, BinaryIO]:
    """Returns standard input and output, and puts them out of reach of the user's code and its subprocesses."""
    streams = os.fdopen(os.dup(0), "rb"), os.fdopen(os.dup(1), "wb")
    with open(os.devnull, "rb") as nothing:
        os.dup2(nothing.fileno(), 0)
    os.dup2(2, 1)
    sys.stdout = sys.stderr
    return streams


def serve(functions: Sequence[Function[Any, Any]], requests: Iterable[bytes], responses: BinaryIO) -> None:
    def send(message: dict[str, Any]) -> None:
        responses.write(json.dumps(message).encode() + b"\n")
        responses.flush()

    served = {contract: it for it in document.with_children(functions) for contract in it._contracts}
    listed = [{"name": function.name, "version": version} for (_, version), function in served.items()]
    send({"functions": listed, "documents": document.source(functions)})
    replays: dict[Any, Replay] = {}
    generated: dict[tuple[str, ...], Generated] = {}
    for message in map(json.loads, requests):
        kind, id = message["type"], message["id"]
        steps = [pb.FunctionStep(**_fields(step, pb.FunctionStep)) for step in message.get("steps", ())]
        if kind in ("start", "drop") and id in replays:
            replays.pop(id).close()
        if kind == "start":
            task = pb.Task(**_fields({TASK_FIELDS.get(k, k): v for k, v in message["task"].items()}, pb.Task))
            steps, inner = split_journal(steps)  # The code does not change during a test.
            replays[id] = resume.begin(served[task.task_name, task.contract_version], task, steps, is_sampled=True)
            replays[id].is_mocked, replays[id].results.generated = True, generated
            replays[id].listeners.note_waits(inner)
            send(_advance(replays[id], []))
        elif kind == "results":
            send(_advance(replays[id], steps))
        elif kind != "drop":
            raise ValueError(f"orbit sent the unknown message {kind!r}; upgrade the SDK")
    for replay in replays.values():
        replay.close()


def _fields(fields: dict[str, Any], message: Any) -> dict[str, Any]:
    return {
        name: value.encode() if name in JSON_FIELDS else value
        for name, value in fields.items()
        if value is not None and name in message.DESCRIPTOR.fields_by_name
    }


def _advance(replay: Replay, results: list[pb.FunctionStep]) -> dict[str, Any]:
    for result in results:
        replay.receive(result)
    try:
        replay.advance()
    except (Exception, SystemExit) as error:  # noqa: BLE001 - as on a worker, it fails only the activation
        replay.failure = _failures.unhandled(error, stack_trace=False)
    if replay.failure:
        fail = _messages.result("", replay.failure).fail
        return {"failure": {"code": fail.error_code, "message": fail.error_message, "retryable": fail.retryable}}
    entries = [
        {field.name: value.decode() if field.name in JSON_FIELDS else value for field, value in entry.ListFields()}
        for entry in replay.outbox
    ]
    replay.outbox.clear()
    return {"entries": entries}
