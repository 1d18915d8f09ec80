"""The static types of bodies.

A result is decoded as the body's return annotation. A lambda has none, so its result stays JSON, and the overloads of
`ctx.step` and `ctx.scope` must tell it from a `def`. mypy infers a lambda from the only `Callable` of a union, and
fails if that has other parameters. `NotLambda` thus keeps lambdas from an overload whose other members are protocols.

If a body's type contains `Any`, mypy takes the first matching overload only if all have the same parameter type. So
they differ only in the bounds of their type variables, and `NotLambda` is a subtype of each protocol.
"""

from collections.abc import Callable, Mapping, Sequence
from datetime import date, time, timedelta
from decimal import Decimal
from pathlib import PurePath
from typing import Any, ClassVar, Never, Protocol
from uuid import UUID

from .._context import Context


class TakesNothing[Out](Protocol):
    def __call__(self) -> Out: ...


class TakesInput[In, Out](Protocol):
    def __call__(self, input: In, /) -> Out: ...


class TakesContext[In, Out](Protocol):
    def __call__(self, input: In, context: Context, /) -> Out: ...


class AnyTypedDict(Protocol):
    __required_keys__: ClassVar[frozenset[str]]


type NotLambda = Callable[[*tuple[object, ...]], Never]
type Body[In, Out] = Callable[[In], Out] | Callable[[In, Context], Out]

# The types that JSON leaves as they are, those that it makes a string, and what it makes of any other.
type Plain = float | str | Sequence[Plain] | Mapping[str, Plain] | dict[str, object] | AnyTypedDict | None
type Text = Decimal | UUID | date | time | timedelta | PurePath
type Json = int | float | str | list[Any] | dict[str, Any] | None
