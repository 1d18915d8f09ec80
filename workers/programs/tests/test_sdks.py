"""Runs generated programs against the SDKs of this checkout."""

import os
from pathlib import Path

import pytest
from builders import paid, program, statement, step
from orbit_programs import simulated_host
from orbit_programs.generator import Case, Host
from orbit_programs.languages import LANGUAGES
from orbit_programs.properties import violations
from orbit_programs.runner import Runner

WORKERS = Path(__file__).parents[2]
PROGRAMS = {Host.SIMULATED: 70, Host.NODE: 20}


@pytest.mark.parametrize("host", Host)
@pytest.mark.parametrize("language", LANGUAGES)
def test_programs_have_the_properties(language, host):
    runner = Runner(os.environ["ORBIT_BIN"], LANGUAGES[language](WORKERS / language), host, max_shrinks=1)
    if failures := list(runner.failures(range(PROGRAMS[host]))):
        pytest.fail("\n\n".join(failures), pytrace=False)
    assert runner.counts["completed"] > PROGRAMS[host] / 3


def failure_beside_an_unread_helper():
    keyed_scope = statement("scope", 5, [statement("call", 6, is_keyed=True)])
    timed_wait = statement("race_timer", 12, [statement("malformed_wait", 13)])
    body = (
        statement("deadline", 15),
        statement("malformed_wait", 1),
        statement("listen", 2, [statement("call", 3), step(4)], [keyed_scope, statement("publish", 7)]),
        statement("scope", 8, [statement("call", 9), step(10)]),
        statement("gather", 11, [timed_wait], [statement("decline", 14)]),
    )
    return Case(4207, program(*body))


def order_of_returned_signals():
    scopes = [statement("scope", 4, [statement("wait", 5)]), statement("scope", 6, [statement("publish", 7)])]
    loop = statement("scope", 2, [statement("loop", 3, scopes), paid(8)])
    body = (statement("prefetch_loser", 10), statement("select_group", 1), loop, statement("stall", 9))
    return Case(7688, program(*body, runs=2))


def consumer_after_a_cancelled_listener():
    consumer = statement("listen_queue", 12, [step(13)], [])
    listener = statement("listen_cancel", 6, [], [statement("sleep", 9)])
    return Case(30564, program(consumer, listener, statement("stall_consumer", 11)))


@pytest.mark.parametrize("language", ["python", "typescript"])
def test_listener_beside_a_stopped_loop(language, tmp_path):
    loop = statement("loop", 3, [statement("sleep", 4), step(5), statement("sleep", 6)])
    stopped = statement("cancel_scope", 2, [loop], [statement("sleep", 7)])
    main = [stopped, statement("deadline", 8)]
    forms = ["listen", "listen_queue"] * 4
    cases = [Case(seed, program(statement(form, 1, [], main))) for seed, form in enumerate(forms, 41)]
    runs = simulated_host.run(os.environ["ORBIT_BIN"], LANGUAGES[language](WORKERS / language), cases, tmp_path)
    assert [it for case, seen in zip(cases, runs, strict=True) for it in violations(case, seen)] == []


RARE_CASES = [failure_beside_an_unread_helper, order_of_returned_signals, consumer_after_a_cancelled_listener]


@pytest.mark.parametrize("rare_case", RARE_CASES)
def test_go_passes_a_rare_case(rare_case, tmp_path):
    case = rare_case()
    [seen] = simulated_host.run(os.environ["ORBIT_BIN"], LANGUAGES["go"](WORKERS / "go"), [case], tmp_path)
    assert violations(case, seen) == []
