"""The faults that remain in the product, by cause. Any other violation fails the suite.

Each has a witness, which runs with the generated programs. If a witness no longer shows its fault, the suite fails
too, until the entry is removed.
"""

from collections.abc import Callable
from dataclasses import dataclass

from .generator import Case
from .program import Block, Form, Program, Statement
from .properties import Kind, Violation


@dataclass(frozen=True)
class KnownFault:
    cause: str
    explains: Callable[[Violation], bool]
    witness: Case
    """A case for the simulated host, whose timing is exact."""


def _loses_signal(*forms: Form) -> Callable[[Violation], bool]:
    return lambda it: it.kind is Kind.LOST_SIGNAL and it.form in forms


def _with_simultaneous_signals(form: Form, *blocks: Block) -> Case:
    """With this seed, the first signal of each name arrives after 10 ms, before the code sees any of them."""
    return Case(7, Program((Statement(form, 1, blocks), Statement(Form.SLEEP, 2))))


# All of these need a node that returns a consumed signal to the buffer.
KNOWN_FAULTS = (
    KnownFault(
        "a race of scopes or tasks loses the signal of its loser",
        _loses_signal(Form.SELECT_SCOPES, Form.SELECT_NATIVE),
        _with_simultaneous_signals(Form.SELECT_SCOPES),
    ),
    KnownFault(
        "a wait that has lost a native race and is not cancelled takes a later signal",
        _loses_signal(Form.SELECT_NO_CANCEL),
        _with_simultaneous_signals(Form.SELECT_NO_CANCEL),
    ),
    KnownFault(
        "a wait whose branch or task is stopped loses its signal",
        lambda it: it.kind is Kind.LOST_SIGNAL and it.is_in_stopped_code,
        _with_simultaneous_signals(Form.RACE, (Statement(Form.MALFORMED_WAIT, 4),), (Statement(Form.WAIT, 3),)),
    ),
)
