from builders import program, statement, step
from orbit_programs.edits import Change, Edit
from orbit_programs.generator import Case, Host, generate
from orbit_programs.program import Form
from orbit_programs.shrinker import shrink

CASES = [generate(seed, Host.NODE) for seed in range(500)]


def test_seed_decides_the_case():
    assert [generate(seed, Host.NODE) for seed in range(20)] == CASES[:20]
    assert len({case.program for case in CASES}) > 490


def test_every_form_and_edit_occurs():
    assert {it.form for case in CASES for it in case.program.statements()} == set(Form)
    assert {case.edit.change for case in CASES if case.edit} == set(Change)


def test_ids_are_unique_before_and_after_an_edit():
    for code in (it for case in CASES for it in (case.program, case.edited)):
        ids = [it.id for it in code.statements()]
        assert len(set(ids)) == len(ids)


def test_shrinking_keeps_only_the_cause():
    def has_race(case):
        return any(it.form is Form.RACE for it in case.program.statements())

    small = shrink(next(filter(has_race, CASES)), lambda cases: list(map(has_race, cases)))
    assert [it.form for it in small.program.statements()] == [Form.RACE]
    assert (small.edit, small.program.runs) == (None, 1)


def test_shrinking_keeps_the_statements_of_a_needed_edit():
    case = Case(0, program(statement("scope", 1, [step(2)]), step(3), step(4)), Edit(Change.MOVE_INTO, 4, 1))
    small = shrink(case, lambda cases: [bool(it.edit) for it in cases])
    assert small.program == program(statement("scope", 1, []), step(4))
    assert small.edited == program(statement("scope", 1, [step(4)]))
