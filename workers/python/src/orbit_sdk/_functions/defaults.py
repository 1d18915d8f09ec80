"""Keeps the values that a type generates while it is decoded, such as a default id, the same in each replay."""

import dataclasses
from collections.abc import Callable, Iterator
from contextlib import suppress
from typing import Any, get_type_hints

from .. import _json
from . import hints

# The attribute names, indexes and keys that lead to a field.
Path = list[str | int]
# Fields with their JSON values.
Generated = list[tuple[Path, Any]]


def find(value: Any, payload: bytes, decode_again: Callable[[], Any]) -> Generated:
    """The fields of `value` that do not follow from the JSON that it was decoded from."""
    if b"{" not in payload or not (absent := list(_absent_fields(value, _json.parse(payload), []))):
        return []
    other, found = decode_again(), []
    for path, has_factory in absent:
        with suppress(Exception):  # A value without a JSON form, such as a lock, cannot be recorded.
            field = _follow(value, path)
            # A factory such as `date.today` gives the same value twice, but another one tomorrow.
            if (has_factory and field not in ([], {}, set(), ())) or field != _follow(other, path):
                plain = _json.parse(_json.encode(field))
                if _decode(value, path, plain) == field:
                    found.append((path, plain))
    return found


def apply(value: Any, generated: Generated) -> None:
    for path, plain in generated:
        with suppress(AttributeError, LookupError):  # The type has lost the field.
            object.__setattr__(_follow(value, path[:-1]), str(path[-1]), _decode(value, path, plain))


def _absent_fields(value: Any, source: Any, path: Path) -> Iterator[tuple[Path, bool]]:
    """Yields the fields without a value in the JSON, with true for those that have a default factory."""
    if isinstance(value, list | tuple) and isinstance(source, list):
        for index, (item, item_source) in enumerate(zip(value, source, strict=False)):
            if isinstance(item_source, list | dict):
                yield from _absent_fields(item, item_source, [*path, index])
    elif isinstance(value, dict) and isinstance(source, dict):
        for key, item_source in source.items():
            if isinstance(item_source, list | dict) and key in value:
                yield from _absent_fields(value[key], item_source, [*path, key])
    elif isinstance(source, dict):
        for name, member, has_factory in _fields(value):
            field = getattr(value, name, None)
            if source.get(member, source.get(name)) is not None:
                yield from _absent_fields(field, source.get(member, source.get(name)), [*path, name])
            elif field is not None:
                yield [*path, name], has_factory


def _fields(record: Any) -> list[tuple[str, str, bool]]:
    """For each field: its name, that in JSON, and whether it has a default factory."""
    if dataclasses.is_dataclass(record):
        return [(it.name, it.name, it.default_factory is not dataclasses.MISSING) for it in dataclasses.fields(record)]
    fields = getattr(type(record), "model_fields", {})
    return [(name, it.alias or name, it.default_factory is not None) for name, it in fields.items()]


def _follow(value: Any, path: Path) -> Any:
    for part in path:
        is_container = isinstance(value, list | tuple | dict)
        value = value[part] if is_container else getattr(value, str(part))
    return value


def _decode(value: Any, path: Path, plain: Any) -> Any:
    kind, name = type(_follow(value, path[:-1])), str(path[-1])
    annotation = kind.model_fields[name].annotation if hasattr(kind, "model_fields") else get_type_hints(kind)[name]
    return hints.decoder(annotation)(plain, name)
