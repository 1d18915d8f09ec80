"""Each check accepts a right run, and finds a wrong one. A step maps 1 to 38, and 38 to 1185."""

from dataclasses import replace

import pytest
from builders import charge, completed, paid, program, refund, statement, step, suspended
from orbit_programs.edits import Change, Edit
from orbit_programs.generator import Case
from orbit_programs.history import Arrival, Run, Take
from orbit_programs.observation import Observation, Status
from orbit_programs.properties import Kind, violations

TWO_STEPS = program(paid(1), step(2))
FIRST = charge("0/1", 1)
SECOND = charge("0/2", 38)


def kinds(code, seen, edit=None):
    return {it.kind for it in violations(Case(0, code, edit), seen)}


@pytest.mark.parametrize(
    ("seen", "expected"),
    [
        (completed(1185, FIRST, SECOND), set()),
        (completed(1185, FIRST, FIRST, SECOND), set()),
        (completed(1185, FIRST, charge("0/1", 1, key="other"), SECOND), {Kind.REPEATED}),
        (completed(1185, SECOND), {Kind.MISSING}),
        (completed(1185, FIRST, SECOND, charge("0/3", 1)), {Kind.UNEXPECTED}),
        (completed(1185, FIRST, charge("0/2", 39)), {Kind.WRONG_VALUE}),
        (completed(38, FIRST, SECOND), {Kind.WRONG_ENDING}),
        (completed(1185, FIRST, SECOND, refund("0/1")), {Kind.WRONG_REFUND}),
        (completed(1185, FIRST, SECOND, replay_difference="StepAdded"), {Kind.REPLAY}),
        (completed(1185, FIRST, SECOND, deploy_error="DEFINITION_CONFLICT"), {Kind.DEPLOY}),
        (suspended(FIRST), {Kind.STOPPED}),
        (Observation(Status.STUCK), {Kind.STOPPED}),
        (Observation(Status.REFUSED), {Kind.STOPPED}),
    ],
)
def test_effects_and_values(seen, expected):
    assert kinds(TWO_STEPS, seen) == expected


def test_failure_needs_its_refund():
    code = program(paid(1), statement("raise", 2))
    assert not kinds(code, Observation(Status.FAILED, "DECLINED", effects=[FIRST, refund("0/1")]))
    assert kinds(code, Observation(Status.FAILED, "DECLINED", effects=[FIRST])) == {Kind.WRONG_REFUND}


def test_refusal_must_precede_the_first_effect():
    code = program(step(1), statement("camel_case", 2))
    assert not kinds(code, Observation(Status.REFUSED))
    assert kinds(code, suspended(FIRST)) == {Kind.STOPPED}


def test_refund_of_a_cancelled_step_must_precede_the_next():
    code = program(statement("cancel_step", 1, []))
    hold = charge("0/1hold", 1)
    assert not kinds(code, completed(38, hold, refund("0/1hold"), FIRST))
    assert kinds(code, completed(38, hold, FIRST, refund("0/1hold"))) == {Kind.WRONG_ORDER}


@pytest.mark.parametrize(
    ("ids", "expected"), [("aabb", set()), ("abcc", {Kind.UNSTABLE_ID}), ("aaaa", {Kind.UNSTABLE_ID})]
)
def test_each_run_has_one_generated_id(ids, expected):
    code = program(step(1, ignores_result=True), step(2, ignores_result=True), runs=2, generates_id=True)
    effects = [charge(label, 1, order=id) for label, id in zip(("0/1", "0/2", "1/1", "1/2"), ids, strict=True)]
    assert kinds(code, completed(1, *effects)) == expected


def test_unawaited_task_runs_or_suspends():
    code = program(statement("spawn", 2, [step(1)]))
    assert not kinds(code, completed(1, FIRST)) | kinds(code, suspended())
    assert kinds(code, completed(1)) == {Kind.MISSING}


def test_outer_variable_may_suspend_but_not_charge_again():
    code = program(statement("outer_flag", 2, [step(1)], []))
    assert not kinds(code, suspended(FIRST))
    assert kinds(code, suspended(FIRST, charge("0/2", 1))) == {Kind.UNEXPECTED}


def test_error_of_a_listener_must_be_noticed():
    code = program(statement("listen_failure", 1, []))
    seen = completed(1, reports=[("0/1.0", 3000), ("0/1", 0)], accepted_signals=1, consumed_signals=[(1, 3000)])
    assert kinds(code, seen) == {Kind.UNSEEN_ERROR}
    assert not kinds(code, replace(seen, was_listed=True))
    assert not kinds(code, replace(seen, status=Status.SUSPENDED))


def test_signal_reaches_the_code_or_stays_buffered():
    code = program(statement("select", 1))
    seen = completed(1001, reports=[("0/1", 1000)], accepted_signals=2, consumed_signals=[(1, 1000)])
    assert not kinds(code, replace(seen, buffered_signals=1))
    assert kinds(code, seen) == {Kind.LOST_SIGNAL}
    both = replace(seen, consumed_signals=[(1, 1000), (1, 2000)])
    assert kinds(code, both) == {Kind.LOST_SIGNAL}
    assert not kinds(code, replace(both, buffered_signals=1)), "a consumed signal may return to the buffer"


def test_signal_of_background_code_is_listed_if_and_only_if_it_has_had_no_effect():
    def verdicts(form, seen):
        return [kinds(program(statement(form, 1)), it) for it in (seen, replace(seen, listed_signals=[5000]))]

    unused = completed(1, accepted_signals=1, consumed_signals=[(1, 5000)])
    for form in ("stall", "flag", "tally", "batch", "prefetch_callback"):
        assert verdicts(form, unused) == [{Kind.LOST_SIGNAL}, set()]
    assert verdicts("tally", replace(unused, read_signals=[5000])) == [set(), {Kind.NEEDLESS_ITEM}]
    assert verdicts("batch", replace(unused, reports=[("0/1.0", 5000)])) == [set(), {Kind.NEEDLESS_ITEM}]


def test_listed_malformed_signal_counts_once():
    payload = {"due": "tomorrow"}
    seen = completed(1, accepted_signals=1, consumed_signals=[(1, payload)], listed_signals=[payload])
    assert not kinds(program(statement("stall", 1)), seen)


def test_listed_signal_does_not_reach_a_later_wait():
    code = program(statement("stall", 1))
    seen = completed(1, accepted_signals=1, consumed_signals=[(1, 5000)], listed_signals=[5000])
    assert kinds(code, replace(seen, doubled_signals=[5000])) == {Kind.NEEDLESS_ITEM}


def test_stopped_consumer_may_list_other_signals_but_must_list_its_own():
    code = program(statement("tally", 1), statement("stall_consumer", 2))
    seen = completed(1, accepted_signals=2, consumed_signals=[(1, 5000), (2, 6000)], read_signals=[5000])
    assert not kinds(code, replace(seen, listed_signals=[5000, 6000]))
    assert kinds(code, seen) == {Kind.LOST_SIGNAL}
    returned = replace(seen, listed_signals=[6000], doubled_signals=[6000])
    assert not kinds(code, replace(returned, buffered_signals=1))
    assert kinds(code, returned) == {Kind.LOST_SIGNAL}


def test_consumer_without_an_item_lists_no_other_signal():
    code = program(statement("tally", 1), statement("stall_consumer", 2))
    seen = completed(1, accepted_signals=1, consumed_signals=[(1, 5000)], read_signals=[5000], listed_signals=[5000])
    assert kinds(code, seen) == {Kind.NEEDLESS_ITEM}


def test_busy_consumer_in_its_own_item_may_list_only_signals_of_background_code():
    def is_needless(receiver, results):
        run = Run({1: Arrival("note", 1, 0, 5000, [Take(1, 0, 2)])}, results)
        signals = {"consumed_signals": [(1, 5000)], "read_signals": [5000], "listed_signals": [5000]}
        seen = completed(1, runs=[run], accepted_signals=1, reports=[("0/1", 5000)], **signals)
        return Kind.NEEDLESS_ITEM in kinds(program(receiver, statement("busy_consumer", 2)), seen)

    listener = statement("listen_lock", 1, [], [])
    assert not is_needless(listener, {"busy_item2": {}})
    assert is_needless(listener, {})
    assert is_needless(statement("wait", 1), {"busy_item2": {}})


def test_published_signal_may_be_listed_only_beside_a_stopped_loop():
    def is_needless(handler, form="loop", begun="sleep4", unfinished=(2,)):
        stopped = statement("cancel_scope", 2, [statement(form, 3, [statement("sleep", 4)])], [])
        run = Run(added_ms={begun: 0}, reports={"0/1.0": 1}, unfinished={str(it): it for it in unfinished})
        signals = {"consumed_signals": [(1, 3000)], "listed_signals": [3000]}
        seen = completed(1, runs=[run], accepted_signals=1, reports=[("0/1.0", 3000)], **signals)
        return Kind.NEEDLESS_ITEM in kinds(program(statement("listen", 1, handler, [stopped])), seen)

    assert not is_needless([])
    assert is_needless([step(5)])
    assert is_needless([], form="scope")
    assert is_needless([], begun="hold2")
    assert is_needless([], unfinished=(1,))


@pytest.mark.parametrize(("counted", "is_needless"), [(0, False), (1, True)])
def test_vote_beside_a_stopped_loop_may_be_listed_unless_a_step_has_counted_it(counted, is_needless):
    stopped = statement("cancel_scope", 2, [statement("loop", 3, [statement("sleep", 4)])], [])
    run = Run(added_ms={"sleep4": 0}, reports={"0/1.0": 1}, unfinished={"main.hold2@1": 2})
    signals = {"consumed_signals": [(1, 7000)], "listed_signals": [7000]}
    reports = [("0/1.0", 7000), ("0/1.nap", -counted), ("0/1.work", -1)]
    seen = completed(1, runs=[run], accepted_signals=1, reports=reports, **signals)
    assert (Kind.NEEDLESS_ITEM in kinds(program(statement("count", 1), stopped), seen)) == is_needless


def test_loser_may_be_listed_only_in_a_branch_that_changes_a_variable_from_a_block():
    def verdict(form):
        code = program(statement("race_timer", 1, [statement("select_no_cancel", 2), statement(form, 3, [], [])]))
        signals = {"consumed_signals": [(2, 1000), (2, 2000)], "listed_signals": [2000]}
        seen = completed(1001, reports=[("0/2", 1000)], accepted_signals=2, **signals)
        return Kind.NEEDLESS_ITEM in kinds(code, seen)

    assert verdict("catch") and not verdict("outer_total")


def test_open_item_is_a_loss_unless_concurrent_code_can_explain_it():
    def is_lost(form):
        code = program(statement("race", 1, [], [statement(form, 2, [statement("wait", 3)])]))
        seen = completed(1, reports=[("0/1", 0)], accepted_signals=1, consumed_signals=[(3, 1000)], open_items=[1000])
        return Kind.LOST_SIGNAL in kinds(code, seen)

    assert is_lost("scope") and not is_lost("fan_out")


def test_malformed_signal_of_concurrent_code_may_be_an_open_item():
    code = program(statement("race", 1, [], [statement("fan_out", 2, [statement("malformed_wait", 3)])]))
    payload = {"due": "tomorrow"}
    seen = completed(1, reports=[("0/1", 0)], accepted_signals=1, consumed_signals=[(3, payload)], open_items=[payload])
    assert not kinds(code, seen)


def test_signal_reaches_the_code_once():
    code = program(statement("wait", 1), statement("wait", 3))
    seen = completed(2001, reports=[("0/1", 1000), ("0/3", 1000)], accepted_signals=1, consumed_signals=[(1, 1000)])
    assert kinds(code, seen) == {Kind.WRONG_SIGNAL}


def test_edit_keeps_the_effects_that_both_versions_require():
    code, move = program(statement("scope", 3, [step(1)]), step(2)), Edit(Change.MOVE_INTO, 2, 3)
    assert not kinds(code, completed(1185, FIRST, SECOND), move)
    assert kinds(code, completed(1185, FIRST), move) == {Kind.MISSING}
    assert kinds(code, completed(1185, FIRST, SECOND, charge("0/2", 38, key="other")), move) == {Kind.REPEATED}


def test_edit_makes_a_new_step_optional():
    insert = Edit(Change.INSERT, 2)
    assert not kinds(TWO_STEPS, completed(1185, FIRST, SECOND), insert)
    assert not kinds(TWO_STEPS, completed(1185, FIRST, charge("0/99", 38), SECOND), insert)


def test_edit_suspends_only_if_it_is_undeclared_and_predicted():
    predicted = suspended(FIRST, is_predicted=True)
    assert not kinds(TWO_STEPS, predicted, Edit(Change.RENAME, 1))
    assert kinds(TWO_STEPS, suspended(FIRST), Edit(Change.RENAME, 1)) == {Kind.UNPREDICTED}
    assert kinds(TWO_STEPS, predicted, Edit(Change.RENAME_WAS, 1)) == {Kind.STOPPED}
