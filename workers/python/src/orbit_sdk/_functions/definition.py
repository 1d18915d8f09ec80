"""A registered function and everything that it uses."""

import inspect
from collections.abc import Awaitable, Callable, Mapping, Sequence
from typing import TYPE_CHECKING, Any, Literal, NotRequired, TypedDict

from .. import _annotations
from .._handler import Handler, Options, _accepts
from . import hints, lint
from .names import step_id
from .targets import Sends, Signal, Target, Task

if TYPE_CHECKING:
    from .context import FunctionContext

Use = Target[Any, Any] | Signal[Any, Any] | Sends | Callable[..., Any]


class Attribute(TypedDict):
    """The declaration of a searchable attribute, as in a document."""

    type: Literal["string", "integer", "number", "boolean", "time"]
    value: NotRequired[str]
    """An expression such as `input.customer`, evaluated at the start. A mutable attribute needs none."""
    mutable: NotRequired[bool]
    """Lets `ctx.set_attributes` change it."""


class Function[In, Out](Target[In, Out]):
    """The result of `@worker.function`. Pass it to `client.deploy`, or to `ctx.call` to start it as a child."""

    kind = "workflow"

    def __init__(
        self,
        code: Callable[[In, FunctionContext], Awaitable[Out]],
        name: str,
        version: str,
        uses: Uses,
        retired: Sequence[str],
        also_serves: Sequence[str],
        options: Options,
    ) -> None:
        if not inspect.iscoroutinefunction(code) or not _accepts(_annotations.signature(code), 2):
            raise TypeError(f"a durable function is an `async def` that takes (input, ctx); got {code!r}")
        if isinstance(retired, str) or isinstance(also_serves, str):
            raise TypeError("retired and also_serves are lists of strings")
        lint.check_source(code)
        super().__init__(name, version, hints.output_type(code))
        self.code: Callable[[In, FunctionContext], Awaitable[Out]] = code
        self.input = hints.input_type(code)
        self._decode = hints.decoder(self.input)
        if self.input is type(None):  # An execution that is started without an input gets an empty object.
            self.input, self._decode = Any, lambda value, path: None
        self._uses, self._retired, self._options = uses, frozenset(step_id(name) for name in retired if name), options
        self._contracts = [(f"{name}()", served) for served in (version, *also_serves)]
        self._flags: Mapping[str, bool] = {}  # Top-level fields of the document.
        self._attributes: Mapping[str, Attribute] = {}
        self._expected_failures: Sequence[str] = ()


class Uses:
    """The entries of `uses`, under the names of the document's lists."""

    def __init__(self, uses: Sequence[Use], handlers: Mapping[tuple[str, str], Handler]) -> None:
        self.lists: dict[str, dict[str, Any]] = {
            name: {} for name in ("tasks", "workflows", "signals", "keyed_signals", "sends")
        }
        self._tasks: dict[Callable[..., Any], Target[Any, Any]] = {}
        for use in uses:
            if isinstance(use, Sends):
                self.lists["sends"][use.signal.name] = use.signal
            elif isinstance(use, Signal):
                self.lists["keyed_signals" if use.keyed else "signals"][use.name] = use
            else:
                target = use if isinstance(use, Target) else self._tasks.setdefault(use, _task_of(use, handlers))
                if self.lists[f"{target.kind}s"].setdefault(target.name, target).version != target.version:
                    raise ValueError(f"uses lists two versions of {target.name}")

    def target(self, use: Target[Any, Any] | Callable[..., Any]) -> Target[Any, Any]:
        target = use if isinstance(use, Target) else self._tasks.get(use)
        listed = target and self.lists[f"{target.kind}s"].get(target.name)
        if not target or not listed or listed.version != target.version:
            raise ValueError(f"{getattr(use, '__name__', use)} is not in the function's uses")
        return target


def _task_of(function: Callable[..., Any], handlers: Mapping[tuple[str, str], Handler]) -> Task[Any, Any]:
    contracts = [contract for contract, handler in handlers.items() if handler._function == function]
    if len(contracts) != 1:
        raise TypeError(f"{function!r} does not handle exactly one task of this worker; use Task(name, version)")
    return Task(*contracts[0], output=hints.output_type(function))
