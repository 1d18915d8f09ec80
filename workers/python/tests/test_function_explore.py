"""The findings and notes of `orbit explore` and `orbit test` about the code of functions."""

import json
import os
import shlex
import sys

import pytest
from orbit_nodes.sandbox import orbit


def write_case(sandbox, function, **fields):
    case = {"name": "order", "expect": {"status": "completed"}, **fields}
    return sandbox.write(f"{function}.test.yaml", f"- {json.dumps(case)}\n")


def run(*arguments):
    env = {"PYTHONPATH": os.pathsep.join(map(os.path.abspath, sys.path))}
    worker = shlex.join([sys.executable, "-m", "orbit_sdk._functions", "test", "checkout_functions"])
    return orbit(*arguments, env=env, worker=worker)


def explore(cases):
    """Returns the errors, and appends their counterexamples to the cases."""
    [document] = json.loads(run("explore", cases, "--write", "-o", "json").stdout)["documents"]
    assert not document["error"] and not document["cases"][0]["error"], document
    return [finding for finding in document["findings"] if finding["level"] == "error"]


@pytest.mark.parametrize("function", ["loop", "retried_scope", "next_run"])
def test_second_charge_after_a_failed_shipment_is_a_repeated_effect(sandbox, function):
    [error] = explore(write_case(sandbox, function, harmless=[f"{function}.ship"]))
    assert error["check"] == "repeated_effect" and "charge@1" in error["message"]
    assert "ship@1 fails" in error["deviations"][0]

    mocks = {f"{function}.ship": [{"times": 1, "error": {"code": "DOWN", "retryable": False}}]}
    test = run("test", write_case(sandbox, function, mocks=mocks, checks=["repeated_effect"]))
    assert test.returncode and "repeated_effect" in test.stdout


@pytest.mark.parametrize(("function", "failed"), [("unstable", 2), ("unstable_fallback", 1)])
def test_different_replay_is_a_function_error(sandbox, function, failed):
    cases = write_case(sandbox, function)
    assert [error["check"] for error in explore(cases)] == ["function_error"]
    test = run("test", cases)
    assert f"{failed} of 2 cases failed" in test.stderr and "a replay of the code" in test.stdout


def test_equal_steps_with_different_keys_are_no_error(sandbox):
    assert explore(write_case(sandbox, "mailing")) == []


def test_fallback_after_an_unknown_outcome_is_an_abandoned_effect(sandbox):
    [error] = explore(write_case(sandbox, "fallback"))
    assert error["check"] == "abandoned_effect" and "`main.invoice@1` took its place" in error["message"]


def test_misspelled_inline_mock_gets_a_note(sandbox):
    test = run("test", write_case(sandbox, "mailing", mocks={"mailing.mial": {"output": 1}}))
    assert "no step mailing.mial ran; did you mean mailing.mail?" in test.stdout + test.stderr
