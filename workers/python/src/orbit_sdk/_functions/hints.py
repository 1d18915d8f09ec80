"""Reads the annotations of functions and step bodies."""

import functools
import inspect
from collections.abc import Awaitable, Callable, Coroutine
from types import SimpleNamespace
from typing import Any, get_args, get_origin, get_type_hints

from .. import _annotations, _json


def input_type(function: Callable[..., Any]) -> Any:
    return _resolve(function, next(iter(_annotations.signature(function).parameters.values())).annotation)


def output_type(function: Callable[..., Any]) -> Any:
    if inspect.isbuiltin(function):  # It may have no signature.
        return Any
    hint = _resolve(function, _annotations.signature(function).return_annotation)
    origin = get_origin(hint)
    is_pending = origin is Awaitable or (isinstance(origin, type) and issubclass(origin, Coroutine))
    return get_args(hint)[-1] if is_pending else hint


def _resolve(function: Callable[..., Any], annotation: Any) -> Any:
    if annotation is inspect.Signature.empty:
        return Any
    if isinstance(annotation, type):
        return annotation
    target = inspect.unwrap(getattr(function, "func", function))  # functools.partial
    target = target if inspect.isroutine(target) else type(target).__call__
    holder = SimpleNamespace(__annotations__={"value": annotation})
    return get_type_hints(holder, getattr(target, "__globals__", {}), include_extras=True)["value"]


def decoder(annotation: Any) -> _json.Decoder:
    """A cached decoder, because each step needs one and pydantic's are slow to build."""
    try:
        hash(annotation)
    except TypeError:
        return _json.decoder(annotation)
    return _cached_decoder(annotation, repr(annotation))


@functools.lru_cache(maxsize=1024)
def _cached_decoder(annotation: Any, _text: str) -> _json.Decoder:
    """The text distinguishes unions that differ only in their order."""
    return _json.decoder(annotation)
