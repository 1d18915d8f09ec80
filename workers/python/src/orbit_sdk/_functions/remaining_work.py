"""Judges from the bytecode whether a task that waits for a second signal still has work to do for its first.

    order = await ctx.wait_for_signal("order", …)       await ctx.wait_for_signal("pause", …)
    await ctx.wait_for_signal("approval", …)            await ctx.wait_for_signal("resume", …)
    await ctx.step("ship", ship, order)                 state.is_paused = False

The rest of a handler reaches from its current await to its return, or to the await that gave it the first signal. It
has work if it reads a local variable that was set since, or does more than wait, publish and change variables. A loop
that it never leaves is a listener of its own, so only the variables count there.
"""

import dis
import functools
from collections.abc import Iterator, Sequence
from types import CodeType, FrameType

from .captured import is_own

PASSIVE = frozenset({"wait_for_signal", "receive_signal", "sleep", "sleep_until", "now", "publish", "set_attributes"})
STARTS = frozenset({"step", "start", "call", "send_signal", "reply", "scope", "repeat", "create_task", "ensure_future"})
ENDS = ("RETURN_VALUE", "RAISE_VARARGS", "RERAISE")
GOTOS = ("JUMP_FORWARD", "JUMP_BACKWARD", "JUMP_BACKWARD_NO_INTERRUPT")


def has_work(frame: FrameType, received_at: int | None) -> bool:
    """`received_at` is the offset of the await that gave the frame its signal. Without one, it has begun later."""
    acts, variables = _rest(frame.f_code, frame.f_lasti, received_at)
    values = frame.f_locals
    is_context = (is_own(type(values[it])) and not hasattr(values[it], "payload") for it in variables if it in values)
    return acts or not all(is_context)


@functools.lru_cache(maxsize=1000)
def _rest(code: CodeType, offset: int, received_at: int | None) -> tuple[bool, frozenset[str]]:
    """Whether the rest acts, and the variables that it reads and that the signal may have set."""
    flow = flow_of(code)
    now, origin = flow.await_at(offset), None if received_at is None else flow.await_at(received_at)
    if origin is None:
        arguments = set(code.co_varnames[: code.co_argcount + code.co_kwonlyargcount]) - {"self"}
        assigned = arguments.union(*(_names(it, "STORE") for it in flow.instructions[:now]))
    else:
        assigned = {name for index in flow.after(origin, {now}) for name in _names(flow.instructions[index], "STORE")}
    rest = flow.after(now, {origin})
    is_left = any(index == origin or flow.instructions[index].opname == "RETURN_VALUE" for index in rest)
    acts = is_left and any(flow.acts(index) for index in rest - {origin, now})
    return acts, frozenset(name for name in assigned if flow.reads(name, now, origin))


@functools.lru_cache(maxsize=1000)
def may_reach(code: CodeType, offset: int, target: int) -> bool:
    """True if the await at `offset` can lead to the one at `target`."""
    flow = flow_of(code)
    return flow.await_at(target) in flow.after(flow.await_at(offset), set())


@functools.lru_cache(maxsize=1000)
def may_return(code: CodeType, offset: int) -> bool:
    flow = flow_of(code)
    return any(flow.instructions[index].opname == "RETURN_VALUE" for index in flow.after(flow.await_at(offset), set()))


def has_work_ahead(frames: Sequence[tuple[FrameType, Sequence[int]]]) -> bool:
    """True if suspended code can await an action for its item. Each frame comes with the positions that take one."""
    for frame, takes in reversed(frames):
        flow = flow_of(frame.f_code)
        now = flow.await_at(frame.f_lasti)
        ahead = flow.after(now, {now, *takes}) - {now, *takes}
        if any(flow.is_await(it) and flow.acts(it) for it in ahead if it > min(takes, default=0)):
            return True
        if all(flow.instructions[it].opname != "RETURN_VALUE" for it in ahead):
            break
    return False


@functools.lru_cache(maxsize=1000)
def flow_of(code: CodeType) -> Flow:
    return Flow(code)


class Flow:
    """The control flow of a function, without its exception handlers. Positions are indexes of instructions."""

    def __init__(self, code: CodeType) -> None:
        self.instructions = list(dis.get_instructions(code))
        self._indexes = {it.offset: index for index, it in enumerate(self.instructions)}

    def position_of(self, offset: int) -> int:
        return self._indexes[offset]

    def is_await(self, index: int) -> bool:
        """False for the two of an `async with`."""
        return self.instructions[index].opname == "GET_AWAITABLE" and not self.instructions[index].arg

    def await_at(self, offset: int) -> int:
        awaits = (i for i, it in enumerate(self.instructions) if it.opname == "GET_AWAITABLE" and it.offset <= offset)
        return max(awaits, default=0)

    def after(self, start: int, stops: set[int | None]) -> set[int]:
        """The positions that the code can reach before it passes one of the `stops`."""
        found: set[int] = set()
        pending = list(self._successors(start))
        while pending:
            if (index := pending.pop()) not in found:
                found.add(index)
                pending += () if index in stops else self._successors(index)
        return found

    def reads(self, name: str, start: int, stop: int | None) -> bool:
        stores = {index for index, it in enumerate(self.instructions) if name in _names(it, "STORE")}
        return any(name in _names(self.instructions[index], "LOAD") for index in self.after(start, {stop, *stores}))

    def acts(self, index: int) -> bool:
        """True for the start of a step or task, and for an await of anything but a passive operation."""
        it = self.instructions[index]
        if it.opname != "GET_AWAITABLE":
            return it.opname in ("LOAD_ATTR", "LOAD_SUPER_ATTR") and it.argval in STARTS
        operand = self.instructions[self.await_at(it.offset - 1) : index]
        return not any(isinstance(part.argval, str) and part.argval in PASSIVE for part in operand)

    def _successors(self, index: int) -> Iterator[int]:
        it = self.instructions[index]
        if it.opcode in dis.hasjump:
            yield self._indexes[it.argval]
        if it.opname not in (*ENDS, *GOTOS) and index + 1 < len(self.instructions):
            yield index + 1


def _names(it: dis.Instruction, verb: str) -> list[str]:
    """The variables that an instruction loads or stores. One instruction can have two."""
    if "_FAST" not in it.opname and "_DEREF" not in it.opname:
        return []
    verbs = [word for word in it.opname.split("_") if word in ("LOAD", "STORE")]
    names = it.argval if isinstance(it.argval, tuple) else (it.argval,)
    return [name for name, own in zip(names, verbs, strict=False) if own == verb]
