"""Reads annotations, and finds the parts that only pydantic can apply."""

import dataclasses
import functools
import inspect
from annotationlib import Format
from collections.abc import Callable
from typing import Annotated, Any, get_args, get_origin, get_type_hints


def signature(function: Callable[..., Any]) -> inspect.Signature:
    """Like `inspect.signature`, but an annotation may name a type that exists for the type checker alone."""
    return inspect.signature(function, annotation_format=Format.FORWARDREF)


def constraints(annotation: Any) -> list[Any]:
    """The metadata of an `Annotated` type that pydantic acts on. Other metadata is only documentation."""
    metadata = get_args(annotation)[1:] if get_origin(annotation) is Annotated else ()
    return [item for item in metadata if converts(item) or _from_pydantic(item)]


def converts(item: Any) -> bool:
    """True for metadata that can change the JSON form of a value, such as a validator or a serialiser."""
    return hasattr(item, "__get_pydantic_core_schema__")


def is_pydantic_record(kind: Any) -> bool:
    """True for a dataclass or TypedDict with pydantic's configuration, aliases or `Field` defaults."""
    if hasattr(kind, "__pydantic_validator__") or hasattr(kind, "__pydantic_config__"):
        return True
    if dataclasses.is_dataclass(kind) and any(_from_pydantic(field.default) for field in dataclasses.fields(kind)):
        return True
    aliases = ("validation_alias", "serialization_alias")
    return any(getattr(item, alias, None) for item in _field_constraints(kind) for alias in aliases)


@functools.lru_cache(maxsize=1024)
def serialiser(kind: type) -> Any:
    """A pydantic adapter for a dataclass whose JSON form differs from its attributes, or None."""
    try:
        if is_pydantic_record(kind) or any(map(converts, _field_constraints(kind))):
            from pydantic import TypeAdapter

            return TypeAdapter(kind)
    except Exception:  # noqa: BLE001, S110 - the type is not readable either, so its attributes are its form
        pass
    return None


def _from_pydantic(item: Any) -> bool:
    return any(kind.__module__.partition(".")[0] in ("pydantic", "annotated_types") for kind in type(item).__mro__)


def _field_constraints(kind: Any) -> list[Any]:
    found, pending = [], list(get_type_hints(kind, include_extras=True).values())
    while pending:
        found += constraints(annotation := pending.pop())
        pending += get_args(annotation)
    return found
