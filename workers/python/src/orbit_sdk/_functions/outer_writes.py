"""Judges from the bytecode whether code may change state outside itself. The signal of such code must not arrive again.

Code counts as harmless only if it assigns to no outer variable, and either reaches no mutable object or does nothing
that could change one. Its helpers count with it. Globals are no state, because they outlive a run.
"""

import asyncio
import builtins
import dis
import functools
import inspect
from collections.abc import Iterable, Iterator, Mapping
from contextvars import ContextVar
from dataclasses import dataclass
from types import BuiltinFunctionType, CodeType, FrameType, FunctionType, MethodType
from typing import Any

from .captured import IMMUTABLE, OPAQUE, UNSET, cells_of, content_of, frames_of, is_own, members_of
from .lint import resolve_import

# Code with more helpers counts as a change.
MAX_HELPERS = 200
LIBRARIES = ("orbit_sdk", "asyncio", "anyio", "logging", "contextlib", "json")
ACTIONS = frozenset({"step", "start", "call", "send_signal", "publish", "set_attributes", "reply"})
WAITS = frozenset({"wait_for_signal", "receive_signal", "sleep", "sleep_until"})
CONTEXT_METHODS = ACTIONS | WAITS | {"scope", "race", "repeat", "now", "random", "uuid"}
LOG_METHODS = frozenset({"debug", "info", "warning", "error", "exception", "critical", "log"})
READERS = frozenset({"wait", "is_set", "done", "result", "keys", "values", "items", "copy"})
WRITING_BUILTINS = (setattr, delattr, next, anext)
REFLECTION = (getattr, vars, locals, eval, exec)
# Syntax calls these: a loop, a `with` or a subscript.
IMPLICIT_METHODS = ("__next__", "__anext__", "__enter__", "__aenter__", "__missing__")
STORES = ("STORE_ATTR", "STORE_SUBSCR", "STORE_SLICE", "DELETE_ATTR", "DELETE_SUBSCR")
CALLS = ("CALL", "CALL_KW")
ATTRIBUTE_LOADS = ("LOAD_ATTR", "LOAD_SUPER_ATTR")
LOCAL_LOADS = ("LOAD_FAST", "LOAD_FAST_CHECK", "LOAD_FAST_BORROW")
LOCAL_PAIR_LOADS = ("LOAD_FAST_LOAD_FAST", "LOAD_FAST_BORROW_LOAD_FAST_BORROW")


def may_write_outside(body: object) -> bool:
    search = _Search()
    search.visit(body)
    return search.may_write


def plainly_writes_outside(body: object) -> bool:
    """Unlike `may_write_outside`, it is false if the only doubt is the method of an unknown object."""
    search = _Search()
    search.visit(body)
    return search.plainly_writes


def may_write_when_resumed(coroutine: Any) -> bool:
    """Judges a suspended coroutine, and those that it awaits. Any of their variables may refer to outer state."""
    search = _Search()
    for frame in own_frames(coroutine):
        search.visit_code(frame.f_code, frame.f_locals, frame.f_globals)
    return search.may_write


def plainly_writes_when_resumed(coroutine: Any) -> bool:
    """Only closures and the coroutine's arguments count as outer state, so a batch in a local variable does not."""
    search = _Search()
    outer: list[object] = []
    for depth, frame in enumerate(own_frames(coroutine)):
        names = _inputs_of(frame.f_code) if depth == 0 else frame.f_code.co_freevars
        variables = {
            name: value for name, value in frame.f_locals.items() if name in names or any(value is it for it in outer)
        }
        outer += filter(_is_mutable, variables.values())
        search.visit_code(frame.f_code, variables, frame.f_globals)
    return search.plainly_writes


def own_frames(coroutine: Any) -> Iterator[FrameType]:
    return (frame for frame in frames_of(coroutine) if not is_library(frame.f_globals.get("__name__")))


def _inputs_of(code: CodeType) -> tuple[str, ...]:
    return *code.co_varnames[: code.co_argcount + code.co_kwonlyargcount], *code.co_freevars


@dataclass
class _Load:
    """An expression such as `cart.items.append`. It has no `variable` if it begins with the result of another."""

    variable: str | None
    is_global: bool
    attributes: list[str]
    is_method_call: bool = False


@dataclass
class _Summary:
    loads: list[_Load]
    assigns_outside: bool = False
    # True if it assigns to an attribute or item, or has an operator such as `+=`.
    stores: bool = False


class _Search:
    def __init__(self) -> None:
        self._writes = False
        # The mutable objects that the code uses as a whole, so that any of its operations may concern them.
        self._state: list[object] = []
        self._stores = False
        # The methods that it calls on unknown objects.
        self._methods: set[str] = set()
        # The other attributes that it loads from them. They may be methods that it calls later.
        self._attributes: set[str] = set()
        # True if it calls code that the search cannot follow.
        self._has_unknown_call = False
        self._helpers: set[tuple[int, int]] = set()

    @property
    def plainly_writes(self) -> bool:
        return self._writes or (self._stores and bool(self._state))

    @property
    def may_write(self) -> bool:
        methods = self._methods - READERS
        if self._stores or self._has_unknown_call or not methods <= CONTEXT_METHODS | LOG_METHODS:
            return self._writes or bool(self._state)
        names = (*methods, *self._attributes - READERS, *IMPLICIT_METHODS)
        kinds = (type(it) for it in self._state if not isinstance(it, (asyncio.Lock, asyncio.Semaphore)))
        return self._writes or any(callable(getattr(kind, name, None)) for kind in kinds for name in names)

    def visit(self, value: Any) -> None:
        if isinstance(value, functools.partial):
            for part in (value.func, *value.args, *value.keywords.values()):
                self.visit(part)
        elif isinstance(value, (MethodType, BuiltinFunctionType)) and _is_mutable(value.__self__):
            self._visit_method(value.__self__, getattr(value, "__func__", value))
        elif inspect.isroutine(value):
            self._visit_function(getattr(value, "__func__", value))
        elif isinstance(value, type):
            self._has_unknown_call |= _has_own_constructor(value)
        elif _is_mutable(value) and not any(it is value for it in self._state):
            self._state.append(value)
            if callable(value):
                self._visit_method(value, type(value).__call__)
            for member in filter(callable, members_of(value)):
                self.visit(member)

    def visit_code(self, code: CodeType, variables: Mapping[str, Any], globals: Mapping[str, Any]) -> None:
        summary = _summarise(code)
        self._writes |= summary.assigns_outside
        self._stores |= summary.stores
        for load in summary.loads:
            name = load.variable or ""
            if load.is_global:
                self._stores |= any(it.__name__ == name for it in WRITING_BUILTINS)
                self._visit_global(globals.get(name, vars(builtins).get(name)), load.attributes)
            elif name in variables:
                self._visit_captured(value := variables[name], load)
                if isinstance(value, asyncio.Task) and "cancel" in load.attributes and name in _inputs_of(code):
                    self._note_unknown_state()
            else:
                (self._methods if load.is_method_call else self._attributes).update(load.attributes[-1:])

    def _note_unknown_state(self) -> None:
        self._has_unknown_call = True
        self._state.append(UNSET)

    def _visit_global(self, value: Any, attributes: Iterable[str]) -> None:
        value = resolve_import(value)
        for name in attributes:
            if isinstance(value, ContextVar):
                self._note_unknown_state()
            elif isinstance(value, type):
                self._attributes.add(name)  # Such as `Queue.put_nowait(queue, item)`.
            value = resolve_import(inspect.getattr_static(value, name, None))
        while isinstance(value, functools.partial):
            value = value.func
        if isinstance(function := getattr(value, "__func__", value), (FunctionType, BuiltinFunctionType)):
            self._visit_function(function)
        elif isinstance(value, type):
            self._has_unknown_call |= _has_own_constructor(value)
        else:
            self._has_unknown_call |= callable(value) and not is_library(type(value).__module__)

    def _visit_captured(self, value: Any, load: _Load) -> None:
        for name in load.attributes:
            member = inspect.getattr_static(value, name, UNSET)
            if isinstance(member, property):
                self._visit_function(member.fget, value)
            if member is UNSET or inspect.isdatadescriptor(member):
                self._methods.update(load.attributes[-1:] if load.is_method_call else ())
                # The variable may get its object later.
                value = UNSET if value is None else value
                break
            if inspect.isroutine(member) and _is_mutable(value) and hasattr(type(value), name):
                self._visit_method(value, member)
                return
            value = member
        self.visit(value)

    def _visit_method(self, owner: object, method: Any) -> None:
        if isinstance(method, FunctionType) and not is_library(method.__module__):
            self._state.append(owner)
            self._visit_function(method, owner)
        else:
            name = getattr(method, "__name__", "")
            self._writes |= not (name in READERS or (name == "get" and type(owner) is dict))

    def _visit_function(self, function: Any, owner: object = UNSET) -> None:
        identity, module = (id(function), id(owner)), getattr(function, "__module__", None)
        if identity in self._helpers or is_library(module):
            return
        self._helpers.add(identity)
        if not isinstance(function, FunctionType) or len(self._helpers) > MAX_HELPERS:
            self._stores |= module not in ("builtins", None) or function in WRITING_BUILTINS
            self._has_unknown_call |= function in REFLECTION
            return
        code = function.__code__
        variables = dict(zip(code.co_freevars, map(content_of, cells_of(function)), strict=True))
        if owner is not UNSET and code.co_argcount:
            variables[code.co_varnames[0]] = owner
        for default in (*(function.__defaults__ or ()), *(function.__kwdefaults__ or {}).values()):
            self.visit(default)
        self.visit_code(code, variables, function.__globals__)


def _is_mutable(value: object) -> bool:
    return not (issubclass(type(value), (*IMMUTABLE, *OPAQUE, FunctionType)) or is_own(type(value)))


def _has_own_constructor(kind: type) -> bool:
    """False for one that is built in, generated as for a dataclass, or that of a pydantic model."""
    methods = (getattr(kind, name, None) for name in ("__new__", "__init__", "__post_init__"))
    return any(
        not (it.__code__.co_filename.startswith("<") or is_library(it.__module__))
        and it.__module__ not in ("enum", "pydantic.main")
        for it in methods
        if isinstance(it, FunctionType)
    )


def is_library(module: object) -> bool:
    return str(module).lstrip("_").partition(".")[0] in LIBRARIES


@functools.lru_cache(maxsize=1000)
def _summarise(code: CodeType) -> _Summary:
    summary = _Summary([])
    _scan(code, frozenset(code.co_freevars), summary)
    return summary


def _scan(code: CodeType, outer: frozenset[str], summary: _Summary) -> None:
    """Adds the operations of the code, and of the functions that it defines."""
    instructions = (it for it in dis.get_instructions(code) if it.opname != "EXTENDED_ARG")
    load: _Load | None = None
    for it in _without_action_arguments(instructions):
        if it.opname in ATTRIBUTE_LOADS:
            if load is None or it.opname == "LOAD_SUPER_ATTR":
                summary.loads.append(load := _Load(None, False, []))
            load.attributes.append(it.argval)
            load.is_method_call = is_method_call(it)
            load = None if load.is_method_call else load
            continue
        load = None
        for name in _loaded_variables(it, code):
            summary.loads.append(load := _Load(name, it.opname == "LOAD_GLOBAL", []))
        if isinstance(it.argval, CodeType):
            _scan(it.argval, outer.intersection(it.argval.co_freevars), summary)
        summary.assigns_outside |= it.opname in ("STORE_DEREF", "DELETE_DEREF") and it.argval in outer
        summary.stores |= it.opname in STORES or (it.opname == "BINARY_OP" and it.argrepr.endswith("="))


def _loaded_variables(it: dis.Instruction, code: CodeType) -> list[str]:
    """The variables whose values an instruction loads. The compiler merges neighbouring loads and stores of locals."""
    if it.opname in ("LOAD_GLOBAL", "LOAD_DEREF"):
        return [it.argval]
    if it.opname in LOCAL_LOADS:
        names = [it.argval]
    elif it.opname in LOCAL_PAIR_LOADS:
        names = it.argval
    elif it.opname == "STORE_FAST_LOAD_FAST":
        names = it.argval[1:]
    else:
        return []
    # These load the cell for the closure of an inner function, whose own code shows how it uses the value.
    return [name for name in names if name not in code.co_cellvars and name not in code.co_freevars]


def _without_action_arguments(instructions: Iterator[dis.Instruction]) -> Iterator[dis.Instruction]:
    """An action only passes its arguments on, and a step's body runs apart. Calls among the arguments remain."""
    for it in instructions:
        yield it
        if is_method_call(it) and it.argval in ACTIONS:
            arguments = []
            for next_one in instructions:
                if next_one.opname in CALLS and span_of(next_one)[0] <= span_of(it)[1]:
                    break
                arguments.append(next_one)
            calls = [span_of(call) for call in arguments if call.opname in CALLS]
            yield from (part for part in arguments if any(start <= span_of(part)[0] < end for start, end in calls))


def is_method_call(it: dis.Instruction) -> bool:
    return it.opname in ATTRIBUTE_LOADS and "NULL|self" in it.argrepr


def span_of(instruction: dis.Instruction) -> tuple[tuple[int, int], tuple[int, int]]:
    it = instruction.positions or dis.Positions()
    return (it.lineno or 0, it.col_offset or 0), (it.end_lineno or 0, it.end_col_offset or 0)
