"""Inspects the variables that the body of a step or block has captured. No step records them."""

import asyncio
import dataclasses
import functools
import gc
import inspect
import re
import struct
from collections import deque
from collections.abc import Callable, Container, Iterable, Iterator
from contextlib import suppress
from contextvars import ContextVar
from datetime import date, time, timedelta, tzinfo
from decimal import Decimal
from enum import Enum
from itertools import islice
from logging import Logger, LoggerAdapter
from operator import attrgetter, itemgetter
from types import (
    BuiltinFunctionType,
    CellType,
    CodeType,
    FrameType,
    FunctionType,
    GenericAlias,
    MethodType,
    ModuleType,
    UnionType,
)
from typing import Any, cast
from uuid import UUID

from .names import digest

# Larger state counts as changed.
MAX_OBJECTS = 500
MAX_MEMBERS = 5000
MAX_DIGEST_MEMBERS = 16
# A trial compares this many of the values that a body may read, nearest first.
MAX_VISIBLE = 300

SCALARS = frozenset({type(None), bool, int, float, str, bytes})
OPAQUE = (type, ModuleType, Enum, Logger, LoggerAdapter, asyncio.AbstractEventLoop)
CONTAINERS = (list, tuple, deque, set, frozenset, bytearray)
# `members_of` finds all state of these.
TRANSPARENT = (CellType, FunctionType, MethodType, BuiltinFunctionType, functools.partial, asyncio.Future, dict)
IMMUTABLE = (
    *(*SCALARS, complex, range, slice, Decimal, date, time, timedelta, tzinfo, re.Pattern),
    *(GenericAlias, UnionType, ContextVar, attrgetter, itemgetter),
)
POINTER_BYTES = struct.calcsize("P")
UNSET = object()


class Snapshot:
    """The state that a body can reach. It omits what outlives a run: globals, and the closure of the function.

    State that is too large or hidden, as that of an iterator, cannot be shown unchanged, and so counts as changed.
    """

    def __init__(self, body: object, function: object, omits: Callable[[object], bool] = lambda _: False) -> None:
        self._members: list[tuple[object, list[Any]]] = []
        seen, pending = set(map(id, cells_of(function))), deque([body])
        self._is_complete, size = True, 0
        while pending and self._is_complete:
            if type(value := pending.popleft()) not in SCALARS and id(value) not in seen and not omits(value):
                seen.add(id(value))
                self._members.append((value, members := _state(value)))
                pending += members
                size += len(members)
                is_small = len(self._members) <= MAX_OBJECTS and size <= MAX_MEMBERS
                kind: type = type(value)
                self._is_complete = is_small and not _hides_state(kind)

    def has_changed(self) -> bool:
        return not (self._is_complete and all(_are_same(before, _state(value)) for value, before in self._members))


def snapshot_beside(value: object, coroutines: Iterable[Any], function: object) -> Snapshot:
    """The outer state of running coroutines, apart from asyncio's locks and queues and from the parts of `value`."""
    parts, pending = set(), [value]
    while pending:
        if type(part := pending.pop()) not in SCALARS and id(part) not in parts:
            parts.add(id(part))
            pending += _state(part)
    roots = [root for coroutine in coroutines for root in _outer_state(coroutine)]
    return Snapshot(roots, function, lambda it: id(it) in parts or type(it).__module__.startswith("asyncio."))


def _outer_state(coroutine: Any) -> list[Any]:
    """The closure and the arguments of the outermost function of the user."""
    while frame := getattr(coroutine, "cr_frame", None):
        if not frame.f_globals.get("__name__", "").startswith(("orbit_sdk.", "asyncio.")):
            code = frame.f_code
            functions = [it for it in gc.get_referents(coroutine) if type(it) is FunctionType and it.__code__ is code]
            return [*functions, *map(frame.f_locals.get, code.co_varnames[: code.co_argcount + code.co_kwonlyargcount])]
        coroutine = coroutine.cr_await
    return []


def _state(value: Any) -> list[Any]:
    members, kind = members_of(value), type(value)
    if kind is BuiltinFunctionType:
        return [value.__self__]
    if issubclass(kind, dict):
        members += islice(dict.keys(value), MAX_MEMBERS)
    is_subclass = issubclass(kind, (dict, *CONTAINERS)) and kind.__module__ != "builtins"
    return members + _attributes(value) if is_subclass else members


@functools.lru_cache(maxsize=1000)
def _hides_state(kind: type) -> bool:
    """True if its objects are larger than their attributes explain, as those of most classes in C are."""
    if issubclass(kind, (*OPAQUE, *TRANSPARENT, *CONTAINERS, *IMMUTABLE)) or is_own(kind):
        return False
    slots = sum(1 for _ in slots_of(kind)) + (kind.__dictoffset__ > 0) + (kind.__weakrefoffset__ > 0)
    return kind.__basicsize__ > object.__basicsize__ + slots * POINTER_BYTES or kind.__itemsize__ > 0


def is_own(kind: type) -> bool:
    return str(kind.__module__).startswith("orbit_sdk.")


def slots_of(kind: type) -> Iterator[Any]:
    for base in kind.__mro__:
        yield from filter(inspect.ismemberdescriptor, vars(base).values() if "__slots__" in vars(base) else ())


def frames_of(coroutine: Any) -> Iterator[FrameType]:
    """The frames of a suspended coroutine and of those that it awaits, beginning with its own."""
    while frame := getattr(coroutine, "cr_frame", None):
        yield frame
        coroutine = coroutine.cr_await


def _are_same(before: list[Any], after: list[Any]) -> bool:
    return len(before) == len(after) and all(
        old is new or (type(old) is type(new) and type(old) in SCALARS and old == new)
        for old, new in zip(before, after, strict=True)
    )


def members_of(value: Any) -> list[Any]:
    """The objects that a value refers to. It runs no method of a user's class."""
    kind = type(value)
    if kind is CellType:
        return [content_of(value)]
    if kind is FunctionType:
        return [*cells_of(value), value.__defaults__, value.__kwdefaults__]
    if kind is MethodType:
        return [value.__self__, value.__func__]
    if kind is functools.partial:
        return [value.func, value.args, value.keywords]
    if issubclass(kind, asyncio.Future):
        return [] if issubclass(kind, asyncio.Task) else [value.done()]
    if issubclass(kind, OPAQUE) or is_own(kind):
        return []
    if issubclass(kind, dict):
        return [dict.__len__(value), *islice(dict.values(value), MAX_MEMBERS)]
    for base in CONTAINERS:
        if issubclass(kind, base):
            return [base.__len__(value), *islice(base.__iter__(value), MAX_MEMBERS)]
    return _attributes(value)


def _attributes(value: Any) -> list[Any]:
    found: list[Any] = []
    with suppress(AttributeError):
        found += islice(object.__getattribute__(value, "__dict__").values(), MAX_MEMBERS)
    for slot in slots_of(type(value)):
        with suppress(AttributeError):
            found.append(slot.__get__(value))
    return found


def visible_state(body: object, shared: Container[int] = ()) -> tuple[list[object], set[int]]:
    """The plain values that a body may read, and the ids of the objects that hold them. It skips the `shared` ids.

    If its code names members of an object, as in `state.total` or `state["total"]`, only those count.
    """
    values: list[object] = []
    names: set[str] = set()
    seen: set[int] = set()
    pending = deque([body])
    for _ in range(MAX_VISIBLE):
        if not pending:
            break
        kind = type(value := pending.popleft())
        if isinstance(function := value.__func__ if type(value) is MethodType else value, FunctionType):
            names |= names_in(function.__code__)
        if issubclass(kind, (*IMMUTABLE, Enum)):
            values.append(value)
        elif issubclass(kind, asyncio.Future):
            values.append(asyncio.Future.done(cast(asyncio.Future[Any], value)))
        elif id(value) not in seen and id(value) not in shared:
            seen.add(id(value))
            pending += islice(_named_members(value, names) or _state(value), MAX_VISIBLE)
    return values, seen


def _named_members(value: Any, names: set[str]) -> list[Any]:
    """Also adds the names in the methods that the code uses."""
    if issubclass(kind := type(value), dict):
        return [dict.__getitem__(value, name) for name in sorted(names) if dict.__contains__(value, name)]
    if issubclass(kind, (*OPAQUE, *TRANSPARENT, *CONTAINERS)) or is_own(kind):
        return []
    added = names.copy()
    while added:
        members = (getattr(it := inspect.getattr_static(kind, name, None), "fget", it) for name in added)
        added = {name for it in members if type(it) is FunctionType for name in names_in(it.__code__)} - names
        names |= added
    fields = {slot.__name__ for slot in slots_of(kind)}
    with suppress(AttributeError):
        fields.update(object.__getattribute__(value, "__dict__"))
    found = []
    for name in sorted(fields & names):
        with suppress(AttributeError):
            found.append(object.__getattribute__(value, name))
    return found


@functools.lru_cache(maxsize=1000)
def names_in(code: CodeType) -> frozenset[str]:
    inner = (names_in(it) for it in code.co_consts if type(it) is CodeType)
    return frozenset(code.co_names).union((it for it in code.co_consts if type(it) is str), *inner)


def cells_of(function: object) -> tuple[CellType, ...]:
    return getattr(function, "__closure__", None) or ()


def content_of(cell: CellType) -> Any:
    try:
        return cell.cell_contents
    except ValueError:
        return UNSET


def body_digest(body: Callable[..., Any], function: object) -> str | None:
    """Tells apart the bodies that one line creates, as in a loop. None if the body has captured no plain value."""
    values: list[Any] = []
    while type(body) is functools.partial:
        values += [*body.args, *body.keywords.values()]
        body = body.func
    if type(body) is MethodType:
        values.append(body.__self__)
    elif type(body) is FunctionType:
        shared = set(map(id, cells_of(function)))
        values += [content_of(cell) for cell in cells_of(body) if id(cell) not in shared]
        values += body.__defaults__ or ()
    plain = list(_plain_values(values))
    return digest(ascii(plain))[:12] if plain else None


def coroutine_digest(coroutine: object) -> str:
    """Identifies a coroutine that has not started, by its function and arguments."""
    frame = getattr(coroutine, "cr_frame", None)
    return ascii([frame.f_code.co_qualname, *_plain_values(frame.f_locals.values())]) if frame else ""


def _plain_values(values: Iterable[Any], depth: int = 1) -> Iterator[Any]:
    for value in islice(values, MAX_DIGEST_MEMBERS):
        kind = type(value)
        if kind is str:
            yield value[:200]
        elif kind in (int, float, UUID) or issubclass(kind, Enum):
            yield value
        elif depth and (kind in (dict, tuple) or dataclasses.is_dataclass(kind) or hasattr(kind, "model_fields")):
            yield from _plain_values(members_of(value), depth - 1)
