"""Typed references to the tasks, workflows and signals that a function uses."""

from dataclasses import dataclass
from typing import Any, Generic, TypeVar, overload

# Invariant. With type parameters, a checker would infer covariance and accept an input of any type.
# ruff: noqa: UP046
In = TypeVar("In")
Out = TypeVar("Out")
T = TypeVar("T")
R = TypeVar("R")


class Target(Generic[In, Out]):
    """Something that `ctx.call` can call. Its result is decoded as `output`."""

    kind: str

    def __init__(self, name: str, version: str, output: Any) -> None:
        if not isinstance(name, str) or not name or not isinstance(version, str):
            raise TypeError(f"a name and a version must be strings; got {name!r} and {version!r}")
        self.name, self.version, self.output = name, version, output

    def __repr__(self) -> str:
        return f"{type(self).__name__}({self.name!r}, {self.version!r})"


class Task(Target[In, Out]):
    """A task of another worker, in any language. `input` serves only the type checker."""

    kind = "task"

    @overload
    def __init__(self, name: str, version: str = ..., *, input: type[In], output: type[Out]) -> None: ...
    @overload
    def __init__(
        self: Task[Any, Any], name: str, version: str = ..., *, input: Any = ..., output: Any = ...
    ) -> None: ...
    def __init__(self, name: str, version: str = "1.0.0", *, input: Any = Any, output: Any = Any) -> None:
        super().__init__(name, version, output)


class Workflow(Target[In, Out]):
    """A deployed workflow, to start as a child. `input` serves only the type checker."""

    kind = "workflow"

    @overload
    def __init__(self, name: str, version: str = ..., *, input: type[In], output: type[Out]) -> None: ...
    @overload
    def __init__(
        self: Workflow[Any, Any], name: str, version: str = ..., *, input: Any = ..., output: Any = ...
    ) -> None: ...
    def __init__(self, name: str, version: str = "1.0.0", *, input: Any = Any, output: Any = Any) -> None:
        super().__init__(name, version, output)


HTTP: Task[dict[str, Any], dict[str, Any]] = Task("orbit.http.request")
"""The built-in HTTP task."""


class Signal(Generic[T, R]):
    """A signal and the types of its payload and reply. A `keyed` signal is awaited by correlation key."""

    @overload
    def __init__(self, name: str, payload: type[T], *, reply: type[R]) -> None: ...
    @overload
    def __init__(
        self: Signal[In, Any], name: str, payload: type[In], *, reply: Any = ..., keyed: bool = ...
    ) -> None: ...
    @overload
    def __init__(self: Signal[Any, Out], name: str, payload: Any = ..., *, reply: type[Out]) -> None: ...
    @overload
    def __init__(
        self: Signal[Any, Any], name: str, payload: Any = ..., *, reply: Any = ..., keyed: bool = ...
    ) -> None: ...
    def __init__(self, name: str, payload: Any = Any, *, reply: Any = Any, keyed: bool = False) -> None:
        self.name, self.payload, self.reply, self.keyed = name, payload, reply, keyed

    def __repr__(self) -> str:
        return f"Signal({self.name!r})"


@dataclass(frozen=True)
class Sends:
    """An entry of `uses` that lets the function send a signal to other executions."""

    signal: Signal[Any, Any]
