"""Conversion between JSON and annotated Python types."""

import dataclasses
import json
import logging
import math
import os
import re
import reprlib
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from datetime import date
from enum import Enum
from functools import partial
from importlib.util import find_spec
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

from . import _annotations, _binary
from ._blob_ref import KEY, BlobRef

log = logging.getLogger("orbit_sdk")

# Converts a parsed JSON value. The second argument is its path, which a ValueError names.
Decoder = Callable[[Any, str], Any]

_BINARY_ADVICE = "; encode binary data as base64 text, or send it from a step or client with the option blobs"

_ABSENT = object()

_NAMES = {
    NoneType: "null",
    bool: "a boolean",
    int: "an integer",
    float: "a number",
    str: "a string",
    list: "an array",
    dict: "an object",
    bytes: "binary data",
}


class Mismatch(ValueError):
    """The problems of a value, by path."""

    def __init__(self, *problems: tuple[str, str], message: str = "") -> None:
        super().__init__(message or "; ".join(f"{path}: {problem}" for path, problem in problems))
        self.paths = [path for path, _ in problems]

    def __reduce__(self) -> tuple[Any, ...]:
        return ValueError, self.args


def _plain(value: Any) -> Any:
    if dataclasses.is_dataclass(value) and not isinstance(value, type):
        if adapter := _annotations.serialiser(type(value)):
            return adapter.dump_python(value, mode="json", by_alias=True)
        return {field.name: getattr(value, field.name) for field in dataclasses.fields(value)}
    if isinstance(value, Enum):
        return value.value
    if isinstance(value, set | frozenset) and _has_random_order(value):
        return sorted(value, key=encode)
    try:
        from pydantic_core import to_jsonable_python
    except ImportError:
        advice = _BINARY_ADVICE if isinstance(value, bytes | bytearray | memoryview) else ""
        raise TypeError(f"{type(value).__name__} is not JSON serialisable{advice}") from None
    plain = to_jsonable_python(value, by_alias=True)
    if hasattr(value, "model_dump") and "ser_json_inf_nan" not in getattr(value, "model_config", ()):
        _mend(value.model_dump(by_alias=True, warnings=False), plain)
    return plain


def _has_random_order(members: Iterable[Any]) -> bool:
    """True if the hashes differ between processes. Any other set keeps its order, on which recorded digests depend."""
    return os.environ.get("PYTHONHASHSEED", "random") in ("", "random") and any(map(_has_random_hash, members))


def _has_random_hash(value: Any) -> bool:
    if dataclasses.is_dataclass(value):
        value = tuple(getattr(value, field.name) for field in dataclasses.fields(value))
    if isinstance(value, tuple | frozenset):
        return any(map(_has_random_hash, value))
    return (
        isinstance(value, str | bytes | Enum | date)
        and not isinstance(value, int)
        and not getattr(value, "tzinfo", None)
    )


def _plain_with_binary(value: Any) -> Any:
    serialise = getattr(value, "model_dump", None)
    is_record = dataclasses.is_dataclass(value) and not isinstance(value, type)
    if is_record and (adapter := _annotations.serialiser(value.__class__)):
        serialise = partial(adapter.dump_python, value)
    dumped = _binary.dump(serialise, _key) if serialise else None
    return _plain(value) if dumped is None else dumped


def replace_binary(value: Any, replace: Callable[[bytes], Any]) -> Any:
    """A copy for `encode`, with a replacement for each binary field."""
    if isinstance(value, str | int | float | None):
        return value
    if isinstance(value, _binary.Binary):
        return replace(bytes(value))
    if isinstance(value, dict | frozendict):
        return {key: replace_binary(item, replace) for key, item in value.items()}
    if isinstance(value, list | tuple):
        return [replace_binary(item, replace) for item in value]
    return replace_binary(_plain_with_binary(value), replace)


def _mend(original: Any, plain: Any) -> None:
    """Sorts the sets of a model. Refuses NaN and infinity, which pydantic turns into null in fields without a type."""
    if isinstance(original, set | frozenset) and isinstance(plain, list) and _has_random_order(original):
        plain.sort(key=encode)
    if plain is None and isinstance(original, float) and not math.isfinite(original):
        raise ValueError(f"{original} is not a JSON number")
    if isinstance(plain, dict) and isinstance(original, dict):
        original, plain = list(original.values()), list(plain.values())
    if isinstance(plain, list) and isinstance(original, list | tuple):
        for pair in zip(original, plain, strict=False):
            _mend(*pair)


_ENCODER = json.JSONEncoder(ensure_ascii=False, allow_nan=False, separators=(",", ":"), default=_plain)
# Keys that `json` may have made from numbers, booleans or None.
_CONVERTED_KEY = re.compile(r'"(?:-?[0-9][0-9.e+-]*|true|false|null)":')


def encode(value: Any) -> bytes:
    """Raises an exception for a value that JSON cannot hold."""
    try:
        text = _ENCODER.encode(value)
    except TypeError:
        text = _ENCODER.encode(_with_text_keys(value))
    except ValueError as error:
        # pydantic writes bytes as text if they are UTF-8. The type of its error depends on where they are.
        if re.search("(invalid|incomplete) utf-8|memoryview", str(error)):
            raise ValueError(f"{error}{_BINARY_ADVICE}") from error
        raise
    if _CONVERTED_KEY.search(text):
        json.loads(text, object_pairs_hook=_unique)
    return text.encode()


def _with_text_keys(value: Any) -> Any:
    """Converts keys such as enums, dates and UUIDs, which `json` refuses."""
    if isinstance(value, dict | frozendict):
        return _unique([(_key(key), _with_text_keys(item)) for key, item in value.items()])
    if isinstance(value, list | tuple):
        return [_with_text_keys(item) for item in value]
    return value if isinstance(value, str | int | float | None) else _with_text_keys(_plain(value))


def _key(key: Any) -> str:
    plain = _with_text_keys(key)
    if isinstance(plain, list | dict):
        raise TypeError(f"a {type(key).__name__} cannot be the key of a JSON object")
    return plain if isinstance(plain, str) else _ENCODER.encode(plain)


def _unique(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
    if len(members := dict(pairs)) < len(pairs):
        raise ValueError("two keys of a dict have the same JSON form")
    return members


def parse(payload: bytes) -> Any:
    return json.loads(payload) if payload else None


def decoder(annotation: Any, known: dict[type, Decoder] | None = None) -> Decoder:
    """Builds the decoder of a type, or raises TypeError. `known` ends the recursion of self-referring types."""
    known = {} if known is None else known
    origin, arguments = get_origin(annotation) or annotation, get_args(annotation)
    if origin is Annotated:
        return _annotated(annotation, known)
    if origin in (Required, NotRequired, Final) and arguments:
        return decoder(arguments[0], known)
    if annotation in (Any, object):
        return lambda value, path: value
    if annotation in (None, NoneType, bool, int, float, str):
        return lambda value, path: _expect(annotation or NoneType, value, path)
    if annotation is BlobRef:
        return _reference
    if annotation is bytes:
        from_text = _pydantic(bytes) if find_spec("pydantic") else partial(_expect, bytes)
        return lambda value, path: from_text(value, path) if isinstance(value, str) else _expect(bytes, value, path)
    if origin in (list, Sequence):
        item = decoder(arguments[0] if arguments else Any, known)
        return lambda value, path: [item(v, f"{path}[{i}]") for i, v in enumerate(_expect(list, value, path))]
    if origin in (dict, Mapping) and (not arguments or arguments[0] in (str, Any)):
        item = decoder(arguments[1] if arguments else Any, known)
        return lambda value, path: {k: item(v, f"{path}.{k}") for k, v in _expect(dict, value, path).items()}
    if origin in (Union, UnionType):
        return _union([decoder(argument, known) for argument in arguments], NoneType in arguments)
    if origin is Literal:
        return _choice(arguments)
    if isinstance(annotation, type):
        if issubclass(annotation, Enum):
            return _choice(list(annotation))
        is_record = dataclasses.is_dataclass(annotation) or is_typeddict(annotation)
        if is_record and not _annotations.is_pydantic_record(annotation):
            return known.get(annotation) or _record(annotation, known)
    return _pydantic(annotation)


def _expect(kind: type, value: Any, path: str) -> Any:
    # An int stays an int where a float is declared, because conversion could round it.
    if type(value) is kind or (kind is float and type(value) is int):
        return value
    if kind is int and type(value) is float and value.is_integer() and abs(value) < 2**53:
        return int(value)
    if isinstance(value, dict) and KEY in value:
        advice = "set the option blobs, or in a durable function add `| BlobRef` to the type"
        raise Mismatch((path, f"expected {_NAMES[kind]}, got a blob reference; {advice}"))
    raise Mismatch((path, f"expected {_NAMES[kind]}, got {_NAMES[type(value)]}"))


def _reference(value: Any, path: str) -> BlobRef:
    try:
        return BlobRef.parse(value)
    except ValueError as error:
        raise Mismatch((path, str(error))) from None


def _union(options: list[Decoder], nullable: bool) -> Decoder:
    """Chooses the option that drops the fewest fields, and the first of equals."""
    ambiguous = len(options) - nullable > 1

    def decode(value: Any, path: str) -> Any:
        errors: list[Mismatch] = []
        matches = []
        for option in options:
            try:
                decoded = option(value, path)
            except Mismatch as error:
                errors.append(error)
                continue
            if not ambiguous or not (dropped := set(_dropped(value, decoded, path))):
                return decoded
            matches.append((dropped, decoded))
        if not matches:
            raise Mismatch((path, ""), message="; or ".join(map(str, errors)))
        dropped, decoded = min(matches, key=lambda match: len(match[0]))
        # An option that failed only in dropped fields was meant: an invalid partial refund is not a full refund.
        for rejection in errors:
            if all(_dotted(failed) in dropped for failed in rejection.paths):
                raise rejection
        return decoded

    return decode


def _dotted(path: str) -> str:
    return path.replace("[", ".").replace("]", "")


def _dropped(value: Any, decoded: Any, path: str) -> Iterator[str]:
    """The paths within a JSON value that its decoded form lacks."""
    if decoded is _ABSENT:
        yield _dotted(path)
    if not isinstance(value, dict | list):
        return
    try:
        kept = decoded if decoded is _ABSENT or isinstance(decoded, dict | list | None) else _plain_with_binary(decoded)
        if isinstance(kept, dict) and not all(type(key) is str for key in kept):
            kept = _with_text_keys(kept)
    except Exception:  # noqa: BLE001 - it has no JSON form to compare
        return
    members = dict(enumerate(kept)) if isinstance(kept, list) else kept if isinstance(kept, dict) else {}
    for key, item in enumerate(value) if isinstance(value, list) else value.items():
        yield from _dropped(item, members.get(key, _ABSENT), f"{path}.{key}")


def _choice(choices: Sequence[Any]) -> Decoder:
    values = [parse(encode(choice)) for choice in choices]

    def decode(value: Any, path: str) -> Any:
        for choice, expected in zip(choices, values, strict=True):
            if type(value) is type(expected) and value == expected:
                return choice
        raise Mismatch((path, f"expected one of {values}, got {reprlib.repr(value)}"))

    return decode


def record_fields(kind: Any, hints: dict[str, Any]) -> dict[str, bool]:
    """The fields of a dataclass or TypedDict, with true for the required ones."""
    if is_typeddict(kind):
        required = {name: name in kind.__required_keys__ for name in hints}
        # __required_keys__ overlooks qualifiers inside string annotations.
        for name, hint in hints.items():
            hint = get_args(hint)[0] if get_origin(hint) is Annotated else hint
            if get_origin(hint) in (Required, NotRequired):
                required[name] = get_origin(hint) is Required
    else:
        fields = [field for field in dataclasses.fields(kind) if field.init]
        required = {field.name: field.default is field.default_factory is dataclasses.MISSING for field in fields}
    return required


def _record(kind: Any, known: dict[type, Decoder]) -> Decoder:
    hints = get_type_hints(kind, include_extras=True)
    required = record_fields(kind, hints)

    def decode(value: Any, path: str) -> Any:
        _expect(dict, value, path)
        members = {}
        for name, member in decoders.items():
            if name in value:
                members[name] = member(value[name], f"{path}.{name}")
            elif required[name]:
                raise Mismatch((f"{path}.{name}", "required field is missing"))
        try:
            return kind(**{name: members[name] for name in required if name in members})
        except ValueError as error:
            raise Mismatch((path, str(error))) from error

    known[kind] = decode
    # Tags come first, so that a union learns at once that this is the wrong option.
    names = sorted(required, key=lambda name: get_origin(hints[name]) is not Literal)
    decoders = {name: decoder(hints[name], known) for name in names}
    return decode


def _annotated(annotation: Any, known: dict[type, Decoder]) -> Decoder:
    base, constraints = get_args(annotation)[0], _annotations.constraints(annotation)
    if get_origin(base) in (Required, NotRequired, Final):
        return decoder(Annotated[get_args(base)[0], *get_args(annotation)[1:]], known)
    if not constraints:
        return decoder(base, known)
    if not find_spec("pydantic"):
        log.warning("the constraints of %r are not checked; install pydantic", annotation)
        return decoder(base, known)
    try:
        validate = _pydantic(annotation)
    except TypeError:
        # pydantic refuses some types that are readable here.
        read, check = decoder(base, known), _pydantic(Annotated[Any, *constraints], from_json=False)
        return lambda value, path: check(read(value, path), path)
    if any(map(_annotations.converts, constraints)):
        return validate
    check_type = decoder(base, known)

    def decode(value: Any, path: str) -> Any:
        check_type(value, path)  # pydantic alone would take "5" and true for integers.
        return validate(value, path)

    return decode


def _pydantic(annotation: Any, *, from_json: bool = True) -> Decoder:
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
            is_json = from_json and not _binary.find(value)
            return adapter.validate_json(encode(value)) if is_json else adapter.validate_python(value)
        except pydantic.ValidationError as error:
            problems = ((".".join(map(str, (path, *item["loc"]))), item["msg"]) for item in error.errors())
            raise Mismatch(*problems) from error

    return decode
