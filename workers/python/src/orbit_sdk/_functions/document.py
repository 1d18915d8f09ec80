"""Generates the document of a function that is a whole workflow."""

import json
from collections.abc import Iterable
from typing import Any

from .definition import Function
from .schema import schema_of
from .targets import HTTP


def source(functions: Iterable[Function[Any, Any]]) -> str:
    """A YAML text with the documents of these functions, preceded by those of the functions that they use."""
    return "---\n".join(map(text, with_children(functions)))


def text(function: Function[Any, Any]) -> str:
    return "".join(f"{name}: {json.dumps(value, ensure_ascii=False)}\n" for name, value in document(function).items())


def with_children(functions: Iterable[Function[Any, Any]]) -> list[Function[Any, Any]]:
    """These functions, each preceded by those that it uses."""
    found: dict[Function[Any, Any], None] = {}

    def add(function: Function[Any, Any]) -> None:
        for child in function._uses.lists["workflows"].values():
            if isinstance(child, Function) and child not in found:
                add(child)
        found[function] = None

    for function in functions:
        add(function)
    return list(found)


def document(function: Function[Any, Any]) -> dict[str, Any]:
    lists = function._uses.lists
    schemas = _present({"input": schema_of(function.input), "output": schema_of(function.output, "serialization")})
    uses = _present({name: sorted(entries) for name, entries in lists.items()})
    signals = lists["signals"] | lists["keyed_signals"]
    fields = {
        "name": function.name,
        "version": function.version,
        **function._flags,
        "attributes": function._attributes,
        "expected_failures": function._expected_failures,
        "input": {},
        **schemas,
        "tasks": {name: {"version": task.version} for name, task in lists["tasks"].items() if name != HTTP.name},
        "workflows": {name: {"version": child.version} for name, child in lists["workflows"].items()},
        "signals": {name: schema_of(signal.payload) for name, signal in signals.items()},
        "functions": {function.name: _present({"version": function.version, **schemas, "uses": uses})},
        "steps": [{"id": "main", "function": function.name, "input": "${input}"}],
        "result": "${steps.main.output}",
    }
    # Without an input schema, a workflow accepts only objects.
    return {name: value for name, value in fields.items() if value or name == "input"}


def _present(fields: dict[str, Any]) -> dict[str, Any]:
    return {name: value for name, value in fields.items() if value}
