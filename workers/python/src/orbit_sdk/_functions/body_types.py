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
from typing import Any, ClassVar, Never, Protocol, TypeAlias, TypeVar
from uuid import UUID

from .._context import Context
from .targets import In, Out

In_contra = TypeVar("In_contra", contravariant=True)
Out_co = TypeVar("Out_co", covariant=True)


class TakesNothing(Protocol[Out_co]):
    def __call__(self) -> Out_co: ...


class TakesInput(Protocol[In_contra, Out_co]):
    def __call__(self, input: In_contra, /) -> Out_co: ...


class TakesContext(Protocol[In_contra, Out_co]):
    def __call__(self, input: In_contra, context: Context, /) -> Out_co: ...


class AnyTypedDict(Protocol):
    __required_keys__: ClassVar[frozenset[str]]


NotLambda: TypeAlias = Callable[[*tuple[object, ...]], Never]
Body: TypeAlias = Callable[[In], Out] | Callable[[In, Context], Out]

# The types that JSON leaves as they are, those that it makes a string, and what it makes of any other.
Plain: TypeAlias = "float | str | Sequence[Plain] | Mapping[str, Plain] | dict[str, object] | AnyTypedDict | None"
Text: TypeAlias = Decimal | UUID | date | time | timedelta | PurePath
Json: TypeAlias = int | float | str | list[Any] | dict[str, Any] | None

P = TypeVar("P", bound=Plain)
S = TypeVar("S", bound=Text)
