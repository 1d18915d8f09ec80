"""Adapts the schemas of workflows to MCP, and checks arguments."""

import re
from typing import Any

from jsonschema import Draft202012Validator, SchemaError
from jsonschema.validators import validator_for
from referencing import Registry
from referencing.exceptions import Unresolvable

from .tool import Json, ToolError

MAX_FAULTS = 20
DATA_KEYWORDS = ("const", "default", "enum", "examples")
MAP_KEYWORDS = ("properties", "patternProperties", "dependentSchemas", "$defs", "definitions")


def standard(schema: Any, pointer: str = "") -> Any:
    """Replaces OpenAPI's `nullable`, which Orbit accepts. References then suit a schema nested at `pointer`."""
    if isinstance(schema, list):
        return [standard(item, pointer) for item in schema]
    if not isinstance(schema, dict):
        return schema
    pointer = "" if "$id" in schema else pointer
    result: Json = {}
    for keyword, value in schema.items():
        if keyword in MAP_KEYWORDS and isinstance(value, dict):
            result[keyword] = {name: standard(member, pointer) for name, member in value.items()}
        elif keyword == "$ref" and re.fullmatch("#(/.*)?", value):
            result[keyword] = f"#{pointer}{value[1:]}"
        else:
            result[keyword] = value if keyword in DATA_KEYWORDS else standard(value, pointer)
    if result.pop("nullable", None) is not True:
        return result
    # References can point into these.
    kept = {keyword: result.pop(keyword) for keyword in ("$schema", "$id", "$defs", "definitions") if keyword in result}
    return kept | {"anyOf": [result, {"type": "null"}]}


def is_portable(schema: Any) -> bool:
    """True if a client can check a result against it. Otherwise a finished call could look like a failed one."""
    try:
        Draft202012Validator.check_schema(schema)
    except SchemaError:
        return False
    return not isinstance(schema, dict) or not {"$schema", "$id"} & schema.keys()


def check(schema: Any, value: Any) -> None:
    """Raises a list of faults like the node's. A schema that only the node can evaluate is left to it."""
    validator = validator_for(schema, default=Draft202012Validator)(schema, registry=Registry())
    try:
        errors = [error for error in validator.iter_errors(value) if not _has_defaults(error)]
    except Unresolvable, re.error:
        return
    faults = [f"/{'/'.join(map(str, it.absolute_path))}: {it.message[:300]}" for it in errors[:MAX_FAULTS]]
    if faults:
        raise ToolError("\n".join(["INVALID_INPUT: nothing was done, because the arguments have faults:", *faults]))


def _has_defaults(error: Any) -> bool:
    """The node fills in defaults before it checks an input."""
    if error.validator != "required":
        return False
    properties: Json = error.schema.get("properties", {})
    missing = (properties.get(name) for name in error.validator_value if name not in error.instance)
    return all(isinstance(schema, dict) and "default" in schema for schema in missing)
