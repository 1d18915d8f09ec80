"""The tools that start workflows and wait for their results."""

import json
import re
import secrets
import time
from argparse import Namespace
from functools import partial
from typing import Any

from .._client import Client
from .._errors import TRANSIENT_CODES, ExecutionFailed, OrbitError
from .._functions.names import digest
from .._gen import orbit_pb2 as api
from .._rpc import ATTEMPT_SECONDS
from . import schemas
from .tool import EXECUTION_ID, Json, Tool, ToolError, object_schema

REQUEST_ID = {"type": "string", "description": "Omit it in the first call. Then repeat the call with the returned one."}
# Retention deletes an execution in the end, and its id could then start another.
REQUEST_SECONDS = 3600
FINISHED = ("COMPLETED", "FAILED", "CANCELLED", "TIMED_OUT")
# An object with other keywords may not accept a further property.
FLAT_KEYWORDS = {"type", "properties", "required", "additionalProperties", "title", "description", "$defs"}


class Workflows:
    def __init__(self, client: Client, options: Namespace) -> None:
        self._client, self._options = client, options

    def result_tool(self) -> Tool:
        description = f"Waits up to {self._options.wait:g} s for an execution, and returns its status and result."
        return Tool("get_result", description, object_schema(EXECUTION_ID), lambda it: self._wait(it["execution_id"]))

    async def start_tools(self, *, may_list: bool, only: str | None = None) -> list[Tool]:
        """One tool for the latest version of each selected workflow."""
        patterns = [*self._options.workflow, *self._options.harmless]
        names = {pattern for pattern in patterns if "*" not in pattern}
        if may_list and any("*" in pattern for pattern in patterns):
            listed = (await self._client.stub.ListWorkflows(api.ListWorkflowsRequest())).workflows
            names |= {it.name for it in listed if _matches(patterns, it.name) and not it.withdrawn_at_ms}
        tools = []
        for name in sorted(name for name in names if only in (None, _tool_name(name))):
            try:
                found = await self._client.stub.GetWorkflow(api.GetWorkflowRequest(name=name))
            except OrbitError as error:
                if error.code not in ("WORKFLOW_NOT_FOUND", "FORBIDDEN"):
                    raise
            else:
                tools.append(self._start_tool(json.loads(found.document)))
        return tools

    def _start_tool(self, document: Json) -> Tool:
        name, schema = document["name"], _input_schema(document)
        if _is_flat(schema):
            arguments = schemas.standard(schema)
        else:
            arguments = object_schema({"input": schemas.standard(schema, "/properties/input")})
        description = document.get("description") or f"Starts the workflow {name}."
        if not _matches(self._options.harmless, name):
            arguments["properties"] = arguments.get("properties", {}) | {"request_id": REQUEST_ID}
            description += "\n\nThe first call only returns a request_id. Call again with it to start the workflow."
        output = schemas.standard(document.get("output") or {}, "/properties/output")
        results = {"type": "object", "properties": {"output": output if schemas.is_portable(output) else {}}}
        return Tool(
            _tool_name(name),
            description,
            arguments,
            partial(self._start, document),
            actions=("start", "read"),
            is_read_only=False,
            output_schema=results,
            checks_input=True,
        )

    async def _start(self, document: Json, arguments: Json) -> Json:
        name, schema, input = document["name"], _input_schema(document), dict(arguments)
        request_id = input.pop("request_id", None)
        if not _is_flat(schema):
            schemas.check(object_schema({"input": {}}), input)
            input = input["input"]
        if request_id:
            self._verify(str(request_id), name, input)
        else:
            request_id = _request_id(f"{int(time.time()):x}-{secrets.token_hex(6)}", name, input)
            if not _matches(self._options.harmless, name):
                schemas.check(schemas.standard(schema), input)
                note = "Nothing has started. Repeat the call with this request_id; further repeats start nothing."
                return {"status": "NOT_STARTED", "request_id": request_id, "note": note}
        id = self._options.id_prefix + request_id
        try:
            request = api.StartExecutionRequest(workflow=name, execution_id=id, input=json.dumps(input).encode())
            await self._client.stub.StartExecution(request)
        except OrbitError as error:
            if error.code in (*TRANSIENT_CODES, "UNAVAILABLE", "DEADLINE_EXCEEDED"):
                raise ToolError(f"{error}; {id} may have started, so repeat the call with the same arguments") from None
            if error.code != "EXECUTION_EXISTS":  # A repeat gets this after the deployment of another version.
                raise
        try:
            return await self._wait(id)
        except OrbitError as error:
            return {"execution_id": id, "status": "STARTED", "note": f"Call get_result. Waiting has failed: {error}"}

    def _verify(self, request_id: str, workflow: str, input: Any) -> None:
        nonce = request_id.rpartition("-")[0]
        if request_id != _request_id(nonce, workflow, input):
            raise ToolError("this request_id was not issued for these arguments; omit it to get one for a new request")
        if time.time() > int(nonce.partition("-")[0], 16) + REQUEST_SECONDS:
            id = self._options.id_prefix + request_id
            raise ToolError(f"this request_id has expired; call get_result for {id} to see whether it has started")

    async def _wait(self, id: str) -> Json:
        request = api.WaitExecutionRequest(execution_id=id, timeout_ms=max(1, round(self._options.wait * 1000)))
        state = await self._client.stub.WaitExecution(request, timeout=self._options.wait + ATTEMPT_SECONDS)
        result = {"execution_id": id, "status": state.summary.status}
        if state.summary.status not in FINISHED:
            explanation = await self._client.stub.ExplainExecution(api.ExplainExecutionRequest(execution_id=id))
            return result | {"note": f"{explanation.message} Call get_result later, and do not start it again."}
        try:
            return result | {"output": await self._client.execution(id).result()}
        except ExecutionFailed as error:
            note = "Some steps may have taken effect. Call get_effects before you start it again."
            return result | {"error": {"code": error.code, "message": error.message}, "note": note}


def _request_id(nonce: str, workflow: str, input: Any) -> str:
    """The checksum ties an id to its call without any state, so it outlives the server. A model cannot invent one."""
    input = json.loads(json.dumps(input), parse_float=_canonical_number)
    return f"{nonce}-{digest(json.dumps([nonce, workflow, input], sort_keys=True))[:8]}"


def _canonical_number(text: str) -> int | float:
    """A model that repeats a call may write 5.0 for 5. A refusal would make it ask for a second id."""
    number = float(text)
    return int(number) if number.is_integer() else number


def _matches(patterns: list[str], name: str) -> bool:
    return any(re.fullmatch(".*".join(map(re.escape, pattern.split("*"))), name) for pattern in patterns)


def _tool_name(workflow: str) -> str:
    """Providers accept only these characters and 64 of them."""
    name = f"start_{workflow}"
    plain = re.sub("[^A-Za-z0-9_-]", "_", name)
    return name if plain == name and len(name) <= 64 else f"{plain[:55]}_{digest(workflow)[:8]}"


def _input_schema(document: Json) -> Any:
    """The node refuses undeclared properties at the top level by default."""
    schema = {"type": "object"} if document.get("input") is None else document["input"]
    return {"additionalProperties": False} | schema if _is_flat(schema) and schema.get("properties") else schema


def _is_flat(schema: Any) -> bool:
    """True if the input's properties can be the tool's arguments, beside `request_id`."""
    if not isinstance(schema, dict) or schema.get("type") != "object" or schema.keys() - FLAT_KEYWORDS:
        return False
    return "request_id" not in schema.get("properties", {}) and '"$ref": "#"' not in json.dumps(schema)
