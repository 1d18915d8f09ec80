"""Makes a program from a seed."""

import itertools
from dataclasses import dataclass, replace
from enum import StrEnum, auto
from random import Random

from . import edits
from .edits import Edit
from .program import CHARGES, COLLECTORS, HOLDERS, LAST_LISTENERS, REPEATED, Block, Form, Program, Statement

# A race takes two of the engine's eight levels.
MAX_DEPTH = 3
MAX_STATEMENTS = 12


class Host(StrEnum):
    SIMULATED = auto()
    NODE = auto()


@dataclass(frozen=True)
class Case:
    """The seed also decides the times of signals and results. The edit applies when the run waits at its gate."""

    seed: int
    program: Program
    edit: Edit | None = None

    @property
    def edited(self) -> Program:
        return edits.apply(self.edit, self.program) if self.edit else self.program


# The blocks of each compound form: `A` holds any statement, `S` only steps that succeed, and `H` also sleeps.
BLOCKS = {
    **dict.fromkeys((Form.SCOPE, Form.TYPED_SCOPE, Form.TIMEOUT, Form.RACE_TIMER, Form.CANCEL_STEP, *REPEATED), "A"),
    **dict.fromkeys((Form.GATHER, Form.TASK_GROUP, Form.RACE, Form.RACE_NATIVE, Form.CATCH, Form.FINALLY), "AA"),
    **dict.fromkeys((Form.CANCEL_SCOPE, Form.OUTER_FLAG, Form.OUTER_TOTAL), "AA"),
    **dict.fromkeys((Form.LISTEN, Form.LISTEN_LOCK, Form.LISTEN_CANCEL), "HA"),
    **dict.fromkeys((Form.LISTEN_FAILURE, Form.LISTEN_BUG), "A"),
    Form.SPAWN: "S",
}
# `orbit test` runs no body, and does not look into finished blocks.
NODE_FORMS = (Form.CLOSURE, Form.DEFAULT_PARAMETER, Form.OUTER_FLAG, Form.OUTER_TOTAL)
# These have fixed places in the function's own body.
PLACED_FORMS = (
    Form.GATE,
    Form.COUNT,
    Form.DEADLINE,
    Form.WATCH,
    Form.LISTEN_QUEUE,
    *HOLDERS,
    *COLLECTORS,
    *LAST_LISTENERS,
)
COMMON_FORMS = (Form.STEP, Form.STEP, Form.CALL, Form.SCOPE, Form.PUBLISH)


def generate(seed: int, host: Host) -> Case:
    random = Random(f"{host} {seed}")
    generator = _Generator(random, host)
    case = _case(seed, host, generator, random)
    # No edit concerns these statements.
    return replace(case, program=generator.with_consumer(generator.with_holder(case.program)))


def _case(seed: int, host: Host, generator: _Generator, random: Random) -> Case:
    body = generator.block(0, random.randint(2, 4))
    program = Program(body, runs=random.choice((1, 1, 1, 2)))
    if host is Host.SIMULATED:
        return Case(seed, generator.with_counters(generator.with_last_listener(program)))
    # The two passes of `orbit test` would each generate an id, and so differ.
    program = generator.with_gate(replace(program, generates_id=random.random() < 0.15))
    program = generator.with_counters(generator.with_last_listener(generator.with_collector(program)))
    if random.random() < 0.08:
        return Case(seed, *generator.with_watch(program))
    return Case(seed, program, edits.choose(random, program) if random.random() < 0.6 else None)


class _Generator:
    def __init__(self, random: Random, host: Host) -> None:
        self._random = random
        self._ids = itertools.count(1)
        self._size = 0
        forms = [form for form in Form if form not in PLACED_FORMS and (host is Host.NODE or form not in NODE_FORMS)]
        # With only a few forms per program, each meets itself and the others in many positions.
        self._forms = [*COMMON_FORMS, *random.sample(forms, 6)]

    def block(self, depth: int, length: int) -> Block:
        return tuple(self._statement(self._form(depth), depth) for _ in range(length))

    def with_gate(self, program: Program) -> Program:
        """Adds the wait at which the builds change, and a step for the second build to run."""
        gate = Statement(Form.GATE, next(self._ids))
        holders = [it for it in program.statements() if BLOCKS.get(it.form, "").endswith("A")]
        if holders and self._random.random() < 0.3:
            holder = self._random.choice(holders)
            blocks = (*holder.blocks[:-1], self._insert(holder.blocks[-1], gate))
            program = program.rewrite(holder.id, (replace(holder, blocks=blocks),))
        else:
            program = replace(program, body=self._insert(program.body, gate))
        return replace(program, body=(*program.body, self._statement(Form.STEP, 0)))

    def with_collector(self, program: Program) -> Program:
        if self._random.random() >= 0.15:
            return program
        collector = Statement(self._random.choice(COLLECTORS), next(self._ids))
        return replace(program, body=self._insert(program.body, collector))

    def with_counters(self, program: Program) -> Program:
        """Adds statements that count signals. Each occurs at most once, so that no other wait takes its signals."""
        for form in (Form.COUNT, Form.DEADLINE):
            if self._random.random() < 0.2:
                index = self._random.randrange(len(program.body))
                body = (*program.body[:index], Statement(form, next(self._ids)), *program.body[index:])
                program = replace(program, body=body)
        return program

    def with_last_listener(self, program: Program) -> Program:
        """Ends the body with a listener that has no steps. The SDKs cannot judge its signals after outer writes."""
        writes_outside = any(it.form in (Form.OUTER_FLAG, Form.OUTER_TOTAL, *COLLECTORS) for it in program.statements())
        if writes_outside or self._random.random() >= (0.6 if program.runs > 1 else 0.1):
            return program
        listener = Statement(self._random.choice(LAST_LISTENERS), next(self._ids))
        return replace(program, body=(*program.body, listener))

    def with_holder(self, program: Program) -> Program:
        """Begins the body with background code that receives signals, of which some may have no effect."""
        if self._random.random() >= 0.3:
            return program
        return replace(program, body=(Statement(self._random.choice(HOLDERS), next(self._ids)), *program.body))

    def with_consumer(self, program: Program) -> Program:
        """Begins the body with a listener whose signals other code works off.

        Elsewhere it can cause a needless open item: inside a block in TypeScript, and after a signal in Go.
        """
        if self._random.random() >= 0.08:
            return program
        consumer = Statement(Form.LISTEN_QUEUE, next(self._ids), (self._inner("H", 1), ()))
        return replace(program, body=(consumer, *program.body))

    def with_watch(self, program: Program) -> tuple[Program, Edit]:
        """Begins the body with a read of what a timer changes later, and puts a late step before that read."""
        place = Statement(Form.PUBLISH, next(self._ids))
        watch = Statement(Form.WATCH, next(self._ids), ((place,),))
        return replace(program, body=(watch, *program.body)), Edit(self._random.choice(list(edits.LATE)), place.id)

    def _insert(self, block: Block, statement: Statement) -> Block:
        index = self._random.randint(min(1, len(block)), len(block))
        return (*block[:index], statement, *block[index:])

    def _form(self, depth: int) -> Form:
        may_nest = depth < MAX_DEPTH and self._size < MAX_STATEMENTS
        return self._random.choice([form for form in self._forms if may_nest or form not in BLOCKS])

    def _statement(self, form: Form, depth: int) -> Statement:
        id = next(self._ids)
        self._size += 1
        if form in CHARGES:
            is_compensated, is_keyed, ignores_result = (self._random.random() < share for share in (0.5, 0.2, 0.3))
            return Statement(form, id, is_compensated=is_compensated, is_keyed=is_keyed, ignores_result=ignores_result)
        return Statement(form, id, tuple(self._inner(kind, depth + 1) for kind in BLOCKS.get(form, "")))

    def _inner(self, kind: str, depth: int) -> Block:
        length = self._random.choice((1, 1, 2))
        if kind == "A":
            return self.block(depth, length)
        forms = (Form.STEP, Form.CALL, Form.SLEEP) if kind == "H" else (Form.STEP, Form.CALL)
        return tuple(self._statement(self._random.choice(forms), depth) for _ in range(length + (kind == "H")))
