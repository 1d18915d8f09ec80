"""Registers workflows. A function may differ from its registered document in what is only documentation."""

import json
from typing import Any

from ._errors import OrbitError
from ._functions import document
from ._functions.definition import Function
from ._gen import orbit_pb2 as pb
from ._rpc import Rpc

ANNOTATIONS = ("title", "description", "examples", "deprecated", "$comment")
# The members of these keywords are names, and the values of those are data.
NAMED_SCHEMAS = ("properties", "patternProperties", "$defs")
DATA = ("const", "default", "enum", "discriminator")


async def deploy_source(rpc: Rpc, source: str) -> list[str]:
    request = pb.RegisterWorkflowsRequest(source=source, format="yaml")
    response = await rpc.call("OrbitService/RegisterWorkflows", request, pb.RegisterWorkflowsResponse)
    return [warning for workflow in response.workflows for warning in workflow.warnings]


async def deploy_function(rpc: Rpc, function: Function[Any, Any]) -> list[str]:
    try:
        return await deploy_source(rpc, document.source([function]))
    except OrbitError as error:
        if error.code != "DEFINITION_CONFLICT":
            raise
    return [warning for it in document.with_children([function]) for warning in await _deploy_alone(rpc, it)]


async def _deploy_alone(rpc: Rpc, function: Function[Any, Any]) -> list[str]:
    try:
        return await deploy_source(rpc, document.text(function))
    except OrbitError as error:
        if error.code != "DEFINITION_CONFLICT":
            raise
        request = pb.GetWorkflowRequest(name=function.name, version=function.version)
        registered = await rpc.call("OrbitService/GetWorkflow", request, pb.GetWorkflowResponse)
        old = json.loads(registered.document)
        has_same_flags = all(old.get(name, False) == is_set for name, is_set in function._flags.items())
        if not has_same_flags or not _accepts(old, document.document(function)):
            raise
    return [f"{function.name} {function.version} keeps its registered document, whose schemas still fit the code"]


def _accepts(registered: dict[str, Any], new: dict[str, Any]) -> bool:
    """Compares all that `document` derives from the code. The registered form has further fields."""
    old_signals, new_signals = registered.get("signals") or {}, new.get("signals", {})
    return (
        _contract(registered, new["name"]) == _contract(new, new["name"])
        and sorted(registered.get("expected_failures", ())) == new.get("expected_failures", [])
        and _attributes(registered, new) == _attributes(new, new)
        and old_signals.keys() == new_signals.keys()
        and all(_extends(_bare(schema), _bare(old_signals[name])) for name, schema in new_signals.items())
    )


def _attributes(definition: dict[str, Any], new: dict[str, Any]) -> Any:
    """Omits the fixed attributes that the code does not declare. A user may have added those to the document."""
    return {
        name: (it["type"], it.get("value"), it.get("mutable", False))
        for name, it in definition.get("attributes", {}).items()
        if it.get("mutable") or name in new.get("attributes", {})
    }


def _contract(definition: dict[str, Any], name: str) -> Any:
    function = definition.get("functions", {}).get(name, {})
    return [
        [step.get("id") for step in definition["steps"]],
        [_bare(part.get(side) or {}) for part in (definition, function) for side in ("input", "output")],
        {kind: sorted(names) for kind, names in function.get("uses", {}).items() if names},
        [{name: it["version"] for name, it in definition.get(kind, {}).items()} for kind in ("tasks", "workflows")],
    ]


def _bare(schema: Any) -> Any:
    """A schema without its annotations."""
    if isinstance(schema, list):
        return list(map(_bare, schema))
    if not isinstance(schema, dict):
        return schema
    bare = {
        keyword: it if keyword in DATA else _bare(it) for keyword, it in schema.items() if keyword not in ANNOTATIONS
    }
    return bare | {
        keyword: {name: _bare(it) for name, it in schema[keyword].items()}
        for keyword in NAMED_SCHEMAS
        if keyword in bare
    }


def _extends(new: dict[str, Any], old: dict[str, Any]) -> bool:
    """True if the schema of a signal has at most gained optional properties, which the old one lets pass."""
    if new == old or "properties" not in old or "additionalProperties" in old:
        return new == old
    kept = {name: it for name, it in new.get("properties", {}).items() if name in old["properties"]}
    return new | {"properties": kept} == old
