"""Finds the places in the bytecode where code takes items from a collection, itself or through a helper."""

import dis
import functools
import inspect
from collections import deque
from dataclasses import dataclass, replace
from itertools import takewhile
from types import CodeType

from .outer_writes import is_method_call, span_of
from .reach import Collection, Reach
from .remaining_work import Flow, flow_of

# Without a key, these take the next item.
NEXT_ITEM = frozenset({"get", "get_nowait", "pop", "popleft", "popitem"})
REMOVALS = NEXT_ITEM | {"remove", "discard", "clear"}


@dataclass(frozen=True)
class Take:
    """An operation that may take an item from the collection with one of these names. Positions are those of `Flow`."""

    position: int
    names: frozenset[str]
    # False for an index or a `for` loop, which leaves the item in its list.
    removes: bool = True
    # The body of that loop.
    body: range = range(0)
    # Set if this method is called on an argument or an element, which may be any collection that has it.
    indirect_method: str = ""
    # True for the call of a helper with this name.
    is_call: bool = False
    # The await around that call.
    awaited_at: int | None = None


def takes_from(source: Collection, code: CodeType, reach: Reach) -> list[Take]:
    # For each helper that takes from the source, whether it is a coroutine, and whether it removes its items.
    helpers: dict[str, tuple[bool, bool]] = {}

    def resolve(take: Take) -> Take | None:
        if take.is_call:
            is_async, removes = helpers.get(min(take.names), (None, False))
            position = take.awaited_at if is_async else take.position
            return None if is_async is None or position is None else replace(take, position=position, removes=removes)
        if not take.names.isdisjoint(source.names):
            return take if take.removes or isinstance(source.value, (list, deque)) else None
        may_apply = hasattr(type(source.value), take.indirect_method) and not isinstance(source.value, dict)
        return take if may_apply and all(take.names.isdisjoint(it.names) for it in reach.collections.values()) else None

    def resolve_all(code: CodeType) -> list[Take]:
        return list(filter(None, map(resolve, _takes_in(code))))

    while added := {
        name: (bool(helper.co_flags & inspect.CO_COROUTINE), any(it.removes for it in takes))
        for name, helper in reach.helpers
        if name not in helpers and (takes := [it for it in resolve_all(helper) if not it.body])
    }:
        helpers |= added
    return resolve_all(code)


@functools.lru_cache(maxsize=1000)
def _takes_in(code: CodeType) -> tuple[Take, ...]:
    flow = flow_of(code)
    found = (_call_at(code, flow, it) or _access_at(code, flow, it) for it in range(1, len(flow.instructions) - 1))
    return tuple(filter(None, found))


def _call_at(code: CodeType, flow: Flow, index: int) -> Take | None:
    previous, it, following = flow.instructions[index - 1 : index + 2]
    if not (is_method_call(it) or it.argrepr.endswith("+ NULL") or following.opname == "PUSH_NULL"):
        return None
    rest = flow.instructions[index + 1 :]
    if it.argval == "heappop":
        arguments = takewhile(lambda it: it.opname != "CALL", rest)
        return Take(index, frozenset(name for part in arguments for name in _loaded(part)))
    awaits = [(position, part) for position, part in enumerate(rest, index + 1) if part.opname == "GET_AWAITABLE"]
    if not (is_method_call(it) and it.argval in REMOVALS):
        around = (position for position, part in awaits if span_of(part)[0] <= span_of(it)[0] < span_of(part)[1])
        return Take(index, frozenset(_loaded(it)[-1:] or [""]), is_call=True, awaited_at=next(around, None))
    if it.argval == "get" and following.opname != "CALL":
        return None  # That of a dictionary.
    is_element = previous.argrepr == "[]"
    names = frozenset(_loaded(flow.instructions[index - 2] if is_element else previous)[-1:])
    is_argument = previous.opname != "LOAD_ATTR" and not names.isdisjoint(code.co_varnames[: code.co_argcount])
    is_indirect = (
        (is_element or is_argument) and it.argval in NEXT_ITEM and following.opname in ("CALL", "LOAD_SMALL_INT")
    )
    position = awaits[0][0] if awaits and it.argval == "get" else index
    return Take(position, names, indirect_method=it.argval if is_indirect else "")


def _access_at(code: CodeType, flow: Flow, index: int) -> Take | None:
    """An assignment that replaces a collection, a `del`, a variable index, or a `for` loop that awaits."""
    previous, it, following = flow.instructions[index - 1 : index + 2]
    if it.opname == "STORE_ATTR" or (it.opname == "STORE_DEREF" and it.argval in code.co_freevars):
        return Take(index, frozenset([it.argval]))
    if it.opname == "STORE_SUBSCR" and previous.opname == "LOAD_CONST" and type(previous.argval) is str:
        return Take(index, frozenset([previous.argval]))
    if it.opname in ("DELETE_SUBSCR", "STORE_SLICE") or (
        it.opname == "STORE_SUBSCR" and type(previous.argval) is slice
    ):
        return Take(index, _operands(flow, index))
    if (it.argrepr == "[]" or it.opname == "BINARY_SLICE") and previous.opname != "LOAD_CONST":
        return Take(index, _operands(flow, index), removes=False)
    if it.opname == "GET_ITER" and following.opname in ("FOR_ITER", "EXTENDED_ARG"):
        loop = next(part for part in flow.instructions[index:] if part.opname == "FOR_ITER")
        body = range(index, flow.position_of(loop.argval))
        if any(flow.instructions[position].opname == "GET_AWAITABLE" for position in body):
            return Take(index, _operands(flow, index), removes=False, body=body)
    return None


def _operands(flow: Flow, index: int) -> frozenset[str]:
    """The names in the expression of an instruction. The compiler may have merged its first load into another."""
    start, end = span_of(flow.instructions[index])
    names: set[str] = set()
    for it in reversed(flow.instructions[:index]):
        if not start <= span_of(it)[0] < end:
            return frozenset(names.union(_loaded(it)[1:]))
        names.update(_loaded(it))
    return frozenset(names)


def _loaded(it: dis.Instruction) -> list[str]:
    """The variables, the attribute or the key that an instruction names."""
    values = it.argval if "_FAST_" in it.opname and type(it.argval) is tuple else [it.argval]
    return [name for name in values if type(name) is str and name] if "LOAD" in it.opname else []
