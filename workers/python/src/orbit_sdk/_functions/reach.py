"""Finds the collections and the helpers that the code of a task refers to. It runs no method of a user's class."""

import asyncio
import functools
import gc
import inspect
from collections import deque
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass, field
from itertools import islice, takewhile
from types import BuiltinFunctionType, CellType, CodeType, FunctionType, MethodType
from typing import Any

from .captured import IMMUTABLE, MAX_VISIBLE, OPAQUE, cells_of, content_of, is_own, names_in, slots_of
from .outer_writes import is_library

COLLECTIONS = (asyncio.Queue, list, deque, dict, set)

# A value with its name, and the cell, dictionary or object in which it has that name.
type Member = tuple[str, Any, Any]


@dataclass(eq=False)
class Collection:
    value: Any
    # The variables, attributes and keys that refer to it.
    names: set[str] = field(default_factory=set)
    # An assignment to this name of the holder puts another collection in its place.
    holder: Any = None
    slot: str = ""

    @property
    def size(self) -> int:
        value = self.value
        if type(self.holder) is CellType:
            value = content_of(self.holder)
        elif self.holder is not None:
            value = dict.get(self.holder, self.slot)
        base: Any = next((it for it in COLLECTIONS if issubclass(type(value), it)), None)
        return 0 if base is None else int((base.qsize if base is asyncio.Queue else base.__len__)(value))

    def is_same(self, other: Collection) -> bool:
        has_same_slot = self.holder is not None and self.holder is other.holder and self.slot == other.slot
        return has_same_slot or self.value is other.value


class Reach:
    """Follows variables, closures, and the attributes, methods and global functions that the code names."""

    def __init__(self, coroutine: Any) -> None:
        self.collections: dict[int, Collection] = {}
        self.helpers: dict[tuple[str, CodeType], None] = {}
        self._names: set[str] = set()
        self._seen: set[int] = set()
        self._pending: deque[Member] = deque()
        # The members of objects that no code has named yet, with the `__dict__` of each object.
        self._unnamed: list[tuple[dict[str, Any], dict[str, Any]]] = []
        while frame := getattr(coroutine, "cr_frame", None):
            if not is_library(frame.f_globals.get("__name__")):
                self._add_code(frame.f_code, frame.f_globals)
                # A frame shows only the contents of its cells.
                cells = {id(content_of(it)): it for it in gc.get_referents(coroutine) if type(it) is CellType}
                self._pending += ((name, value, cells.get(id(value))) for name, value in frame.f_locals.items())
            coroutine = coroutine.cr_await
        while self._pending and len(self._seen) < MAX_VISIBLE:
            self._visit(*self._pending.popleft())
            for members, own in () if self._pending else self._unnamed:
                named = sorted(members.keys() & self._names)
                self._pending += ((it, members.pop(it), own if it in own else None) for it in named)

    def _add_code(self, code: CodeType, globals: dict[str, Any]) -> None:
        self._names |= (names := names_in(code))
        self._pending += ((it, globals[it], None) for it in sorted(names) if type(globals.get(it)) is FunctionType)

    def _visit(self, name: str, value: Any, holder: object) -> None:
        if issubclass(kind := type(value), (*IMMUTABLE, *OPAQUE, asyncio.Future)) or is_own(kind):
            return
        if issubclass(kind, COLLECTIONS):
            collection = self.collections.setdefault(id(value), Collection(value))
            collection.names.add(name)
            if collection.holder is None:
                collection.holder, collection.slot = holder, name
        elif kind is FunctionType:
            if is_library(value.__module__):
                return
            self.helpers[name, value.__code__] = None
        if id(value) not in self._seen:
            self._seen.add(id(value))
            self._pending += self._members(name, value)

    def _members(self, name: str, value: Any) -> Iterator[Member]:
        if (kind := type(value)) in (MethodType, BuiltinFunctionType):
            yield from (("", value.__self__, None), (name, getattr(value, "__func__", None), None))
        elif kind is functools.partial:
            yield from ((name, it, None) for it in (value.func, *value.args, *value.keywords.values()))
        elif kind is FunctionType:
            self._add_code(value.__code__, value.__globals__)
            cells = zip(value.__code__.co_freevars, cells_of(value), strict=True)
            yield from ((variable, content_of(cell), cell) for variable, cell in cells)
        elif issubclass(kind, dict):
            items = (it for it in islice(dict.items(value), MAX_VISIBLE) if issubclass(type(it[1]), COLLECTIONS))
            yield from ((key, it, value) if type(key) is str else ("", it, None) for key, it in items)
        elif kind in (list, tuple):
            queues = takewhile(lambda it: issubclass(type(it), (asyncio.Queue, deque, list)), value)
            yield from (("", it, None) for it in islice(queues, MAX_VISIBLE))
        elif not is_library(kind.__module__) and kind.__module__ not in ("builtins", "collections"):
            self._add_object(value)

    def _add_object(self, value: object) -> None:
        own: dict[str, Any] = {}
        with suppress(AttributeError):
            own = object.__getattribute__(value, "__dict__")
        kind: type = type(value)
        members = _methods_of(kind) | own
        for slot in slots_of(kind):
            with suppress(AttributeError):
                members[slot.__name__] = slot.__get__(value)
        self._unnamed.append((members, own))


@functools.lru_cache(maxsize=1000)
def _methods_of(kind: type) -> dict[str, Any]:
    return {name: it for base in reversed(kind.__mro__) for name, it in vars(base).items() if inspect.isfunction(it)}
