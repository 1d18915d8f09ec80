"""Reduces a failing case to a small one."""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace

from . import edits
from .generator import Case
from .program import Program, Statement


def shrink(case: Case, fail: Callable[[Sequence[Case]], Sequence[bool]]) -> Case:
    """`fail` says which cases still fail. It gets all candidates of a round at once, because a batch is cheap."""
    while candidates := sorted(_candidates(case), key=_size):
        failing = [candidate for candidate, fails in zip(candidates, fail(candidates), strict=True) if fails]
        if not failing:
            break
        case = failing[0]
    return case


def _size(case: Case) -> int:
    return len(repr(case))


def _candidates(case: Case) -> Iterator[Case]:
    if case.edit:
        yield replace(case, edit=None)
    for program in dict.fromkeys(_simpler_programs(case.program)):
        if program != case.program and (not case.edit or case.edit in edits.possible(program)):
            yield replace(case, program=program)


def _simpler_programs(program: Program) -> Iterator[Program]:
    yield replace(program, runs=1)
    yield replace(program, generates_id=False)
    for statement in program.statements():
        plain = Statement(statement.form, statement.id, statement.blocks, is_compensated=statement.is_compensated)
        for block in ((), *statement.blocks, (plain,), (replace(statement, is_compensated=False),)):
            yield program.rewrite(statement.id, block)
    # Dropping half of the body at once saves rounds.
    middle = len(program.body) // 2
    yield replace(program, body=program.body[:middle])
    yield replace(program, body=program.body[middle:])
