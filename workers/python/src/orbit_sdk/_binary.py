"""Finds binary fields, and keeps them out of pydantic's JSON mode, which would decode them as text."""

from collections.abc import Callable
from typing import Any

Binary = bytes | bytearray | memoryview


def find(value: Any) -> Any:
    """The binary parts of a value, in the form of pydantic's `exclude`. It is falsy if there are none."""
    if not isinstance(value, dict | list | tuple):
        return isinstance(value, Binary)
    members = value.items() if isinstance(value, dict) else enumerate(value)
    return {key: found for key, item in members if (found := find(item))}


def dump(serialise: Callable[..., Any], text_key: Callable[[Any], str]) -> Any:
    """The JSON form of a model, but with its binary fields. None if it has none. `serialise` is like `model_dump`."""

    def merge(plain: Any, native: Any) -> Any:
        if not (found := find(native)):
            return plain
        if isinstance(plain, dict) and isinstance(native, dict):
            return plain | {text_key(key): merge(plain.get(text_key(key)), native[key]) for key in found}
        if isinstance(plain, list) and isinstance(native, list | tuple) and len(plain) == len(native):
            return list(map(merge, plain, native, strict=True))
        return native

    if not (binary := find(serialise(by_alias=False, warnings=False))):
        return None
    native = serialise(by_alias=True, warnings=False)
    return native if binary is True else merge(serialise(mode="json", by_alias=True, exclude=binary), native)
