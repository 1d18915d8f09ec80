"""Conversion between JSON and annotated Python types."""

import dataclasses
import json
import reprlib
from collections.abc import Callable, Mapping, Sequence
from enum import Enum
from types import NoneType, UnionType
from typing import Any, Literal, NotRequired, Required, Union, get_args, get_origin, get_type_hints, is_typeddict

# Converts a parsed JSON value. The second argument is its path, which a ValueError names.
Decoder = Callable[[Any, str], Any]

_NAMES = {
    NoneType: "null",
    bool: "a boolean",
    int: "an integer",
    float: "a number",
    str: "a string",
    list: "an array",
    dict: "an object",
}


def _plain(value: Any) -> Any:
    if dataclasses.is_dataclass(value) and not isinstance(value, type):
        return {field.name: getattr(value, field.name) for field in dataclasses.fields(value)}
    if isinstance(value, Enum):
        return value.value
    try:
        from pydantic_core import to_jsonable_python
    except ImportError:
        raise TypeError(f"{type(value).__name__} is not JSON serialisable") from None
    return to_jsonable_python(value, by_alias=True)


_ENCODER = json.JSONEncoder(ensure_ascii=False, allow_nan=False, separators=(",", ":"), default=_plain)


def encode(value: Any) -> bytes:
    return _ENCODER.encode(value).encode()


def parse(payload: bytes) -> Any:
    return json.loads(payload) if payload else None


def decoder(annotation: Any, known: dict[type, Decoder] | None = None) -> Decoder:
    """Builds the decoder of a type, or raises TypeError. `known` ends the recursion of self-referring types."""
    known = {} if known is None else known
    origin, arguments = get_origin(annotation) or annotation, get_args(annotation)
    if annotation in (Any, object):
        return lambda value, path: value
    if annotation in (None, NoneType, bool, int, float, str):
        return lambda value, path: _expect(annotation or NoneType, value, path)
    if origin in (list, Sequence):
        item = decoder(arguments[0] if arguments else Any, known)
        return lambda value, path: [item(v, f"{path}[{i}]") for i, v in enumerate(_expect(list, value, path))]
    if origin in (dict, Mapping) and (not arguments or arguments[0] in (str, Any)):
        item = decoder(arguments[1] if arguments else Any, known)
        return lambda value, path: {k: item(v, f"{path}.{k}") for k, v in _expect(dict, value, path).items()}
    if origin in (Union, UnionType):
        return _union([decoder(argument, known) for argument in arguments])
    if origin is Literal:
        return _choice(arguments)
    if isinstance(annotation, type):
        if issubclass(annotation, Enum):
            return _choice(list(annotation))
        if dataclasses.is_dataclass(annotation) or is_typeddict(annotation):
            return known.get(annotation) or _record(annotation, known)
    return _pydantic(annotation)


def _expect(kind: type, value: Any, path: str) -> Any:
    # An int stays an int where a float is declared, because conversion could round it.
    if type(value) is kind or (kind is float and type(value) is int):
        return value
    if kind is int and type(value) is float and value.is_integer() and abs(value) < 2**53:
        return int(value)
    raise ValueError(f"{path}: expected {_NAMES[kind]}, got {_NAMES[type(value)]}")


def _union(options: list[Decoder]) -> Decoder:
    def decode(value: Any, path: str) -> Any:
        errors = []
        for option in options:
            try:
                return option(value, path)
            except ValueError as error:
                errors.append(str(error))
        raise ValueError("; or ".join(errors))

    return decode


def _choice(choices: Sequence[Any]) -> Decoder:
    values = [parse(encode(choice)) for choice in choices]

    def decode(value: Any, path: str) -> Any:
        for choice, expected in zip(choices, values, strict=True):
            if type(value) is type(expected) and value == expected:
                return choice
        raise ValueError(f"{path}: expected one of {values}, got {reprlib.repr(value)}")

    return decode


def _record(kind: Any, known: dict[type, Decoder]) -> Decoder:
    hints = get_type_hints(kind)
    if is_typeddict(kind):
        required = {name: name in kind.__required_keys__ for name in hints}
        # __required_keys__ overlooks qualifiers inside string annotations.
        for name, hint in get_type_hints(kind, include_extras=True).items():
            if get_origin(hint) in (Required, NotRequired):
                required[name] = get_origin(hint) is Required
    else:
        fields = [field for field in dataclasses.fields(kind) if field.init]
        required = {field.name: field.default is field.default_factory is dataclasses.MISSING for field in fields}

    def decode(value: Any, path: str) -> Any:
        _expect(dict, value, path)
        members = {}
        for name, member in decoders.items():
            if name in value:
                members[name] = member(value[name], f"{path}.{name}")
            elif required[name]:
                raise ValueError(f"{path}.{name}: required field is missing")
        try:
            return kind(**members)
        except ValueError as error:
            raise ValueError(f"{path}: {error}") from error

    known[kind] = decode
    decoders = {name: decoder(hints[name], known) for name in required}
    return decode


def _pydantic(annotation: Any) -> Decoder:
    try:
        import pydantic
    except ImportError:
        raise TypeError(f"cannot read {annotation!r} from JSON; use a dataclass, or install pydantic") from None
    try:
        adapter = pydantic.TypeAdapter(annotation)
    except pydantic.PydanticUserError as error:
        raise TypeError(f"cannot read {annotation!r} from JSON; use a dataclass or a pydantic model") from error

    def decode(value: Any, path: str) -> Any:
        try:
            # Strict models accept dates and similar types as strings only in JSON mode.
            return adapter.validate_json(encode(value))
        except pydantic.ValidationError as error:
            problems = (f"{'.'.join(map(str, (path, *item['loc'])))}: {item['msg']}" for item in error.errors())
            raise ValueError("; ".join(problems)) from error

    return decode
