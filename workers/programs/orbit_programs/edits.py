"""The changes that a release makes to a program while one of its runs is open."""

from dataclasses import dataclass, replace
from enum import StrEnum, auto
from random import Random

from .program import CHARGES, Form, Program, Statement

NEW_ID = 99


class Change(StrEnum):
    INSERT = auto()
    INSERT_LATE_RUN = auto()
    INSERT_LATE_SKIP = auto()
    REMOVE = auto()
    RETIRE = auto()
    RENAME = auto()
    RENAME_WAS = auto()
    MOVE_BEFORE = auto()
    MOVE_INTO = auto()
    WRAP = auto()
    UNWRAP = auto()
    ADD_FIELD = auto()
    REWORD = auto()
    DESCRIBE = auto()


LATE = {Change.INSERT_LATE_RUN: "run", Change.INSERT_LATE_SKIP: "skip"}
HARMLESS = (*LATE, Change.RETIRE, Change.RENAME_WAS, Change.ADD_FIELD, Change.REWORD, Change.DESCRIBE)
"""Changes that are declared, or that change no effect. They must not suspend a run."""


@dataclass(frozen=True)
class Edit:
    """`subject` is the id of the statement that changes, and `target` that of the one to which it moves."""

    change: Change
    subject: int = 0
    target: int = 0


def choose(random: Random, program: Program) -> Edit:
    edits = possible(program)
    # A move has the most ways to go wrong.
    changes = [change for change in (*Change, *[Change.MOVE_INTO] * 3) if any(it.change is change for it in edits)]
    change = random.choice(changes)
    return random.choice([it for it in edits if it.change is change])


def possible(program: Program) -> list[Edit]:
    statements = list(program.statements())
    edits = [Edit(Change.DESCRIBE)]
    for it in statements:
        changes = [Change.INSERT, *LATE, Change.WRAP]
        if it.form in CHARGES:
            changes += [Change.RENAME, Change.RENAME_WAS, *([Change.REMOVE, Change.RETIRE] * it.ignores_result)]
            edits += [Edit(Change.MOVE_BEFORE, it.id, other.id) for other in statements if other is not it]
            edits += [Edit(Change.MOVE_INTO, it.id, other.id) for other in statements if other.form is Form.SCOPE]
        own = {Form.STEP: [Change.ADD_FIELD], Form.PUBLISH: [Change.REWORD], Form.SCOPE: [Change.UNWRAP]}
        edits += [Edit(change, it.id) for change in changes + own.get(it.form, [])]
    return edits


def apply(edit: Edit, program: Program) -> Program:
    if edit.change is Change.DESCRIBE:
        return replace(program, is_described=True)
    subject = program.find(edit.subject)
    program = program.rewrite(subject.id, _replacement(edit.change, subject))
    if edit.change is Change.RETIRE:
        return replace(program, retired=(subject.name,))
    if edit.change is Change.MOVE_BEFORE:
        return program.rewrite(edit.target, (subject, program.find(edit.target)))
    if edit.change is Change.MOVE_INTO:
        scope = program.find(edit.target)
        return program.rewrite(scope.id, (replace(scope, blocks=((*scope.blocks[0], subject),)),))
    return program


def _replacement(change: Change, subject: Statement) -> tuple[Statement, ...]:
    match change:
        case Change.INSERT | Change.INSERT_LATE_RUN | Change.INSERT_LATE_SKIP:
            return (Statement(Form.STEP, NEW_ID, ignores_result=True, late=LATE.get(change)), subject)
        case Change.REMOVE | Change.RETIRE | Change.MOVE_BEFORE | Change.MOVE_INTO:
            return ()
        case Change.RENAME | Change.RENAME_WAS:
            return (replace(subject, is_renamed=True, declares_rename=change is Change.RENAME_WAS),)
        case Change.WRAP:
            return (Statement(Form.SCOPE, NEW_ID, ((subject,),)),)
        case Change.UNWRAP:
            return subject.blocks[0]
        case Change.ADD_FIELD | Change.REWORD | Change.DESCRIBE:
            return (replace(subject, is_revised=True),)
