"""`orbit test` and `orbit explore` with the code of functions."""

import gc
import io
import json
import os
import shlex
import sys
import weakref

import pytest
from orbit_nodes.sandbox import orbit
from orbit_sdk import Worker, testing
from orbit_sdk._functions import stdio
from trip_functions import cancelling_loser, noisy, outer_variable, review, rivals, slow_loser, tour, trip

PAY = {"trip.pay": {"output": 5}}
PAID = {"input": {"cents": 5, "refunds": True}, "mocks": PAY, "expect": {"status": "completed", "output": 5}}


def test_thirty_days_pass():
    testing.run_case(trip, PAID | {"expect": PAID["expect"] | {"not_before": "30d", "ends_by": "31d"}})


def test_mocks_see_the_input_of_an_inline_step():
    mocks, expect = {"trip.pay": {"output": "${input}"}}, PAID["expect"] | {"inputs": {"trip.pay": [5]}}
    testing.run_case(trip, {"input": {"cents": 5, "refunds": False}, "mocks": mocks, "expect": expect})


def test_failure_compensates():
    expect = {"status": "failed", "error": "DOWN", "calls": {"bank.refund": 1, "hotel.cancel": 1}}
    testing.run_case(trip, PAID | {"mocks": PAY | {"trip.confirm": {"error": {"code": "DOWN"}}}, "expect": expect})


def test_a_case_compares_the_final_attributes():
    testing.run_case(review, {"expect": {"status": "completed", "attributes": {"stage": "done"}}})
    with pytest.raises(AssertionError, match="stage"):
        testing.run_case(review, {"expect": {"status": "completed", "attributes": {"stage": "new"}}})


def test_replay_cancels_a_loser_at_the_same_point_if_its_rival_is_unrecorded():
    signals = [{"at": "1ms", "name": "left", "payload": it} for it in (1, 2)]
    testing.run_case(rivals, {"signals": signals, "expect": {"status": "completed", "output": [1, 2]}})


SLOW_MOCKS = {
    "hotel.book": {"output": None, "after": "100ms"},
    "hotel.cancel": {"output": None, "after": "10ms"},
    "slow_loser.pay": {"output": 5, "after": "110ms"},
}


@pytest.mark.parametrize(("function", "mocks"), [(slow_loser, SLOW_MOCKS), (cancelling_loser, {})])
def test_no_step_is_sent_for_the_loser_of_a_decided_race(function, mocks):
    """The node ignores such a step, but then releases the held results of the race. A replay would differ."""
    signals = [{"at": "1ms", "name": "left", "payload": it} for it in (1, 2)]
    testing.run_case(function, {"signals": signals, "mocks": mocks, "expect": {"status": "completed"}})


def test_child_functions_run_their_code():
    testing.run_case(tour, {"mocks": PAY, "expect": {"status": "completed", "output": 5, "not_before": "90d"}})


@pytest.mark.parametrize(
    ("function", "case", "report"),
    [
        (trip, PAID | {"mocks": {"trip.pay": {"output": 4711}}}, "4711"),
        (trip, PAID | {"mocks": {}}, "main.pay@1 .* expected an integer"),
        (noisy, {"expect": {"status": "completed"}}, "KeyError: 'value'"),
    ],
)
def test_failed_case_raises_the_report(function, case, report):
    with pytest.raises(AssertionError, match=report):
        testing.run_case(function, case)


def test_second_run_catches_a_scope_that_changes_an_outer_variable():
    case = {"mocks": {"outer_variable.price": {"output": 7}}, "expect": {"status": "completed", "output": [7]}}
    with pytest.raises(AssertionError, match="a replay of the code"):
        testing.run_case(outer_variable, case)


def test_explore_finds_a_missing_compensation():
    case = PAID | {"harmless": ["trip.confirm"]}
    testing.run_case(trip, case, explore=True)
    with pytest.raises(AssertionError, match=r"(?s)partial_rollback.*main\.pay@1"):
        testing.run_case(trip, case | {"input": {"cents": 5, "refunds": False}}, explore=True)


def test_command_supplies_the_documents_and_survives_prints(sandbox):
    module = sandbox.write("my code.py", "from trip_functions import *\nmake_noise()")
    value = ["é\n😀", 2**63 - 1]
    case = {"name": "echo", "input": {"value": value}, "expect": {"status": "completed", "output": value}}
    cases = sandbox.write("noisy.test.yaml", json.dumps([case], ensure_ascii=False))
    env = {"PYTHONPATH": os.pathsep.join(map(os.path.abspath, sys.path))}
    worker = shlex.join([sys.executable, "-m", "orbit_sdk._functions", "test", str(module)])
    run = orbit("test", cases, env=env, worker=worker)
    assert run.returncode == 0, run.stdout + run.stderr


def test_local_function_is_refused():
    with pytest.raises(ValueError, match="top level"):
        testing.run_case(Worker("127.0.0.1:1").function("trip")(trip.code), PAID)


def test_dropped_activation_is_freed():
    contexts = weakref.WeakSet()

    @Worker("127.0.0.1:1").function("idle")
    async def idle(_, ctx):
        contexts.add(ctx)
        await ctx.scope("inner", lambda: ctx.step("id", lambda: ctx.execution_id))

    def requests():
        task = {"task_name": "idle()", "version": "1.0.0", "step_id": "main.@1"}
        yield json.dumps({"type": "start", "id": 1, "task": task})
        assert len(contexts) == 1
        yield json.dumps({"type": "drop", "id": 1})
        gc.collect()
        assert not contexts

    stdio.serve([idle], requests(), io.BytesIO())
