"""The definition of a tool, and the JSON form of the API's responses."""

from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import Any

from google.protobuf.message import Message

from .. import _json

Json = dict[str, Any]

EXECUTION_ID: Json = {"execution_id": {"type": "string"}}


class ToolError(Exception):
    """A refusal, whose text tells the model what to do."""


@dataclass(frozen=True)
class Tool:
    name: str
    description: str
    input_schema: Json
    call: Callable[[Json], Awaitable[Json]]
    # The token needs all these actions.
    actions: tuple[str, ...] = ("read",)
    needs_payloads: bool = True
    is_read_only: bool = True
    output_schema: Json | None = None
    # True if `call` checks its arguments, because their schema is the user's.
    checks_input: bool = False


def object_schema(required: Json, optional: Json | None = None) -> Json:
    properties = required | (optional or {})
    return {"type": "object", "properties": properties, "required": list(required), "additionalProperties": False}


def to_json(value: Any) -> Any:
    """Unlike protobuf's own mapping, this keeps numbers, and parses `bytes`, which always hold JSON."""
    if isinstance(value, Message):
        return {field.name: to_json(member) for field, member in value.ListFields()}
    if isinstance(value, bytes):
        return _json.parse(value)
    if isinstance(value, str | int | float):
        return value
    if hasattr(value, "items"):
        return {name: to_json(member) for name, member in value.items()}
    return [to_json(item) for item in value]
