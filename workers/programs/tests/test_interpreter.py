"""The interpreter against results that are worked out from the manual. A step maps 1 to 38, and 38 to 1185."""

import pytest
from builders import paid, program, statement, step
from orbit_programs.interpreter import interpret

RAISE = statement("raise", 9)


def summary(*body, reports=None, **fields):
    """Each action as `LABEL=INPUT`, with `?` if it is optional, and the rule for its refund."""
    expected = interpret(program(*body, **fields), reports or {})
    actions = []
    for it in expected.actions:
        value = "" if it.is_report else f"={min(it.values)}"
        refund = f" {it.refund.name}" if it.is_compensated else ""
        actions.append(f"{it.label}{value}{'' if it.is_required else '?'}{refund}")
    return actions, expected.endings


def test_results_flow_through_steps_scopes_and_runs():
    assert summary(step(1), statement("scope", 2, [step(3)])) == (["0/1=1", "0/3=38"], {1185})
    assert summary(step(1), runs=2) == (["0/1=1", "1/1=38"], {1185})
    assert summary(step(1, ignores_result=True), statement("typed_step", 2)) == (["0/1=1", "0/2=1"], {40})


@pytest.mark.parametrize("form", ["loop", "repeat"])
def test_iterations_have_their_own_labels(form):
    assert summary(statement(form, 1, [step(2)])) == (["0/1.0/2=1", "0/1.1/2=38", "0/1.2/2=1185"], {6823})


def test_concurrent_branches_are_summed():
    assert summary(statement("gather", 1, [step(2)], [])) == (["0/2=1"], {39})
    assert summary(statement("fan_out", 1, [step(2)])) == (["0/1.0/2=1", "0/1.1/2=2", "0/1.2/2=3"], {207})


def test_failure_refunds_only_the_scopes_that_it_leaves():
    assert summary(paid(1), RAISE, step(2)) == (["0/1=1 MUST"], {"DECLINED"})
    caught = statement("catch", 1, [paid(2), statement("scope", 3, [paid(4), RAISE])], [step(5)])
    assert summary(caught) == (["0/2=1 NEVER", "0/4=38 MUST", "0/5=1"], {38})


def test_finally_runs_after_a_failure():
    assert summary(statement("finally", 1, [RAISE], [step(2)])) == (["0/2=1"], {"DECLINED"})


def test_failed_branch_makes_its_siblings_optional():
    gather = statement("gather", 2, [paid(3), RAISE], [paid(4)])
    assert summary(statement("catch", 1, [gather], [])) == (["0/3=1 NEVER", "0/4=1? MAY"], {1})


def test_race_follows_its_report():
    race = statement("race", 1, [paid(2)], [paid(3), step(4)])
    assert summary(race, reports={"0/1": 0}) == (["0/2=1 NEVER", "0/3=1? MUST", "0/4=38?", "0/1"], {38})
    assert summary(race, reports={"0/1": 1}) == (["0/2=1? MUST", "0/3=1 NEVER", "0/4=38", "0/1"], {1185})


def test_wait_needs_its_report():
    body = statement("wait", 1), step(2)
    assert summary(*body, reports={"0/1": 37}) == (["0/1", "0/2=38"], {1185})
    assert summary(*body) == (["0/1"], None)


def test_listener_handles_each_reported_signal():
    listener = statement("listen", 1, [step(2)], [step(3)])
    assert summary(listener, reports={"0/1.0": 7}) == (["0/1.0", "0/1.0/2=7", "0/1.1?", "0/3=1"], {38})


def test_task_at_the_end_of_a_scope_is_required():
    spawn = statement("spawn", 1, [step(2)])
    assert summary(spawn) == (["0/2=1"], {1})
    assert summary(spawn, step(3)) == (["0/2=1?", "0/3=1"], {38})
