"""The tools that preview and make a signal, a cancel or a redrive."""

import json
import secrets
from functools import partial
from typing import NamedTuple

from .._client import Client
from .._errors import OrbitError
from .._gen import orbit_pb2 as api
from .tool import EXECUTION_ID, Json, Tool, ToolError, object_schema, to_json

MAX_PREVIEWS = 1000
CONFIRM = {"confirm": {"type": "string", "description": "Omit it to get a preview, which returns this value."}}


class Action(NamedTuple):
    summary: str
    required: Json
    optional: Json


ACTIONS = {
    "signal": Action("sending a signal to an execution", {"signal": {"type": "string"}}, {"payload": {}}),
    "cancel": Action("cancelling an execution, which runs its compensations", {}, {"reason": {"type": "string"}}),
    "redrive": Action(
        "continuing a failed execution, or acting on the suspended steps of a running one",
        {},
        {
            "steps": {"type": "array", "items": {"type": "string"}, "minItems": 1, "description": "Default: all"},
            "action": {"enum": ["retry", "resolve", "fail"], "description": "Default: retry"},
            "output": {"description": "The result of the steps, for resolve"},
        },
    ),
}


class Changes:
    def __init__(self, client: Client, allowed: list[str]) -> None:
        self._client, self._allowed = client, allowed
        # The call and its predicted effects, by `confirm`. Each works once, because a redrive is not idempotent.
        self._previews: dict[str, object] = {}

    def tools(self) -> list[Tool]:
        tools = []
        for name, action in ACTIONS.items():
            required = EXECUTION_ID | action.required
            description = f"Predicts the effects of {action.summary}. It changes nothing."
            schema = object_schema(required, action.optional)
            tools.append(Tool(f"preview_{name}", description, schema, partial(self._preview, name)))
            if name in self._allowed:
                description = f"The tool for {action.summary}. It returns a preview, and acts when called with confirm."
                schema, call = object_schema(required, action.optional | CONFIRM), partial(self._change, name)
                tools.append(Tool(name, description, schema, call, actions=(name, "read"), is_read_only=False))
        return tools

    async def _preview(self, action: str, arguments: Json) -> Json:
        request = api.PreviewCommandRequest(
            execution_id=arguments["execution_id"],
            action=action,
            signal=arguments.get("signal"),
            payload=_payload(arguments, "payload"),
            steps=arguments.get("steps"),
            redrive_action=arguments.get("action"),
            output=_payload(arguments, "output"),
        )
        response = await self._client.stub.PreviewCommand(request)
        preview = dict(to_json(response))
        # The effects summarise the events, but name only steps, and a step can have many units.
        for event in preview.pop("events", ()):
            if event["type"] == "WorkflowRedriven" and event.get("steps"):
                preview["units"] = event["steps"]
        return preview

    async def _change(self, action: str, arguments: Json) -> Json:
        arguments = dict(arguments)
        confirm = arguments.pop("confirm", None)
        if confirm and confirm not in self._previews:
            raise ToolError("this confirm is unknown or was already used; omit it to get a new preview")
        confirmed = self._previews.pop(confirm or "", None)
        preview = await self._preview(action, arguments)
        plan = action, arguments, _comparable(preview)
        if plan == confirmed:
            await self._apply(action, arguments, confirm)
            return {"done": True, "execution_id": arguments["execution_id"]}
        if len(self._previews) >= MAX_PREVIEWS:
            del self._previews[next(iter(self._previews))]
        self._previews[token := secrets.token_hex(8)] = plan
        reason = "The arguments or the effects differ from the last preview. " if confirm else ""
        note = f"{reason}Nothing has changed. To act, repeat the call with this confirm."
        return {"done": False, "confirm": token, "note": note, "preview": preview}

    async def _apply(self, action: str, arguments: Json, confirm: str) -> None:
        id, stub = arguments["execution_id"], self._client.stub
        try:
            if action == "signal":
                name, payload = arguments["signal"], _payload(arguments, "payload")
                signal = api.SignalExecutionRequest(execution_id=id, signal=name, payload=payload, dedup_id=confirm)
                await stub.SignalExecution(signal)
            elif action == "cancel":
                await self._client.execution(id).cancel(arguments.get("reason", ""))
            else:
                steps, kind, output = arguments.get("steps"), arguments.get("action"), _payload(arguments, "output")
                redrive = api.RedriveExecutionRequest(execution_id=id, steps=steps, action=kind, output=output)
                await stub.RedriveExecution(redrive)
        except OrbitError as error:
            raise ToolError(f"{error}; call explain_execution before you try again") from None


def _comparable(preview: Json) -> Json:
    """A preview without its texts, which can have times, and without the count of its events."""
    effects = [it | {"message": ""} for it in preview.get("effects", ())]
    return preview | {"effects": effects, "warnings": len(preview.get("warnings", ())), "event_count": 0}


def _payload(arguments: Json, name: str) -> bytes | None:
    return json.dumps(arguments[name]).encode() if name in arguments else None
