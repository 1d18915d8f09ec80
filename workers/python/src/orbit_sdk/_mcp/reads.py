"""The tools that read problems and executions."""

from typing import Any

from .._client import Client
from .._gen import orbit_pb2 as api
from .tool import EXECUTION_ID, Json, Tool, object_schema, to_json

TEXT = {"type": "string"}
POSITIVE = {"type": "integer", "minimum": 1, "maximum": 2**31}
PAGE_SIZE = {"type": "integer", "minimum": 1, "maximum": 200}
FILTER = {
    "workflow": TEXT,
    "status": {"enum": ["RUNNING", "PAUSED", "COMPLETED", "FAILED", "CANCELLED", "TIMED_OUT"]},
    "problem": TEXT | {"description": "A kind from list_problems, such as suspended, or stuck for all unfinished ones"},
    "error_code": TEXT,
    "id_prefix": TEXT,
    "limit": PAGE_SIZE,
    "cursor": TEXT | {"description": "The next_cursor of the previous page"},
}
HISTORY = {
    "run": POSITIVE,
    "from": POSITIVE | {"description": "The `next` of the previous page"},
    "limit": PAGE_SIZE,
    "unit": TEXT | {"description": "Only the events of the step with this key"},
    "omit_payloads": {"type": "boolean"},
}


def read_tools(client: Client) -> list[Tool]:
    def tool(name: str, description: str, schema: Json, method: str, defaults: Json, **options: Any) -> Tool:
        async def call(arguments: Json) -> Json:
            # JSON Schema counts 5.0 as an integer.
            fields = {name: int(value) if isinstance(value, float) else value for name, value in arguments.items()}
            request = getattr(api, f"{method}Request")(**defaults | fields)
            return dict(to_json(await getattr(client.stub, method)(request)))

        return Tool(name, description, schema, call, **options)

    return [
        tool(
            "list_problems",
            "Counts the executions that are stuck or have failed, by cause.",
            object_schema({}, {"workflow": TEXT}),
            "ListProblems",
            {},
            actions=("list",),
            needs_payloads=False,
        ),
        tool(
            "list_executions",
            "Lists executions with their problems, newest first.",
            object_schema({}, FILTER),
            "ListExecutions",
            {"limit": 20, "explain": True},
            actions=("list",),
            needs_payloads=False,
        ),
        tool(
            "explain_execution",
            "Says what an execution waits for or why it has failed, with the keys of the steps concerned.",
            object_schema(EXECUTION_ID),
            "ExplainExecution",
            {},
            needs_payloads=False,
        ),
        tool(
            "get_effects",
            "Shows what an execution and its children have done to the outside world, and what was undone.",
            object_schema(EXECUTION_ID, {"open_only": {"type": "boolean"}}),
            "GetEffects",
            {},
        ),
        tool(
            "get_history",
            "Returns a page of an execution's events.",
            object_schema(EXECUTION_ID, HISTORY),
            "GetHistory",
            {"limit": 50},
        ),
    ]
