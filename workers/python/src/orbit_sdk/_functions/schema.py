"""Derives JSON schemas from annotations. A type without a known form allows any value."""

import dataclasses
from collections.abc import Mapping, Sequence
from enum import Enum
from types import NoneType, UnionType
from typing import (
    Annotated,
    Any,
    Final,
    Literal,
    NotRequired,
    Required,
    Union,
    get_args,
    get_origin,
    get_type_hints,
    is_typeddict,
)

from .. import _annotations, _json
from .._blob_ref import KEY, BlobRef

Mode = Literal["validation", "serialization"]

SCALARS = {None: "null", NoneType: "null", bool: "boolean", int: "integer", float: "number", str: "string"}


def schema_of(annotation: Any, mode: Mode = "validation") -> dict[str, Any]:
    """Only types that need pydantic use it, so that installing it does not change a deployed document."""
    builder = _Builder(mode)
    schema = builder.build(annotation, ())
    return schema | {"$defs": builder.definitions} if builder.definitions else schema


class _Builder:
    def __init__(self, mode: Mode) -> None:
        self._mode = mode
        self.definitions: dict[str, Any] = {}

    def build(self, annotation: Any, outer: tuple[type, ...]) -> dict[str, Any]:
        origin, arguments = get_origin(annotation) or annotation, get_args(annotation)
        if annotation in (Any, object, *outer):
            return {}
        if origin in (Annotated, Required, NotRequired, Final) and not _annotations.constraints(annotation):
            return self.build(arguments[0] if arguments else Any, outer)
        if annotation is BlobRef:
            return {"type": "object", "required": [KEY]}
        if annotation is bytes:
            return self.build(str | BlobRef, outer)
        if origin in SCALARS:
            return {"type": SCALARS[origin]}
        if origin in (list, Sequence):
            return {"type": "array", "items": self.build(arguments[0] if arguments else Any, outer)}
        if origin in (dict, Mapping):
            return {"type": "object", "additionalProperties": self.build(arguments[1] if arguments else Any, outer)}
        if origin in (Union, UnionType):
            return {"anyOf": [self.build(argument, outer) for argument in arguments]}
        if origin is Literal or (isinstance(annotation, type) and issubclass(annotation, Enum)):
            return {"enum": _json.parse(_json.encode(list(arguments or annotation)))}
        is_record = isinstance(annotation, type) and (dataclasses.is_dataclass(annotation) or is_typeddict(annotation))
        if is_record and not _annotations.is_pydantic_record(annotation):
            hints = get_type_hints(annotation, include_extras=True)
            fields = _json.record_fields(annotation, hints)
            properties = {name: self.build(hints[name], (*outer, annotation)) for name in fields}
            return {"type": "object", "properties": properties, "required": [name for name in fields if fields[name]]}
        return self._pydantic(annotation)

    def _pydantic(self, annotation: Any) -> dict[str, Any]:
        prefix = f"t{len(self.definitions)}_"  # Two models can have the same name.
        try:
            from pydantic import TypeAdapter

            schema = TypeAdapter(annotation).json_schema(mode=self._mode, ref_template=f"#/$defs/{prefix}{{model}}")
        except Exception:  # noqa: BLE001 - pydantic is missing, or the type has no schema
            return {}
        self.definitions |= {prefix + name: definition for name, definition in schema.pop("$defs", {}).items()}
        return schema
