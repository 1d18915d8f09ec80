"""Runs the situations for durable functions against a correct worker and defective workers."""

import re
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from test_kit import WORKER as PLAIN_WORKER
from test_kit import kit

WORKER = [sys.executable, str(Path(__file__).with_name("defective_function_worker.py"))]

# Each defect, the situation that must catch it, and a part of the observation. Only a timeout reveals the first two.
DEFECTS = {
    "ignores-applied": ("F9", "waiting for"),
    "keeps-slot": ("F13", "waiting for the number of free slots to reach 1"),
    "counts-keyed-step": ("F1", 'added ["f.a@3"] instead of ["f.a@2"]'),
    "runs-body-early": ("F2", "before a task arrived"),
    "sends-inline-input": ("F2", "sent the input of the inline step f.a@1"),
    "omits-cause": ("F3", 'with the cause ""'),
    "ignores-redelivery": ("F4", "before it had read the whole journal"),
    "reads-one-page": ("F4", "ended with failure FUNCTION_DIVERGED"),
    "repeats-finished-body": ("F4", 'ran the bodies ["z", "y", "z"'),
    "delivers-by-key": ("F5", "added f.next@1 with the input 2 instead of 1"),
    "no-digest": ("F6", "with another input: sent `free_slots`"),
    "ignores-unrequested-steps": ("F6", "with a renamed step: sent an entry"),
    "enters-finished-scope": ("F7", 'ran the bodies ["s", "a", "t", "b", "s"'),
    "restarts-repeat": ("F8", "ended with failure FUNCTION_DIVERGED"),
    "spins-in-pause": ("F9", "sent no `wait_ms`"),
    "drops-lost-update": ("F10", "to be resent after a reconnect"),
    "overlaps-updates": ("F10", "two requests with entries in flight"),
    "drops-undecided-update": ("F11", "to be resent after OUTCOME_UNKNOWN"),
    "drops-unapplied-output": ("F12", "did not send the unapplied `complete`"),
    "never-parks": ("F14", "ended with `restart seen 3` instead of `park`"),
    "always-parks": ("F14", "ended with `park seen 0` instead of `restart`"),
    "ignores-sample": ("F15", "with a step that has left a scope: sent"),
    "reports-changed-input": ("F15", "ended with failure FUNCTION_DIVERGED"),
    "omits-correlation-key": ("F16", "added f.k@1 with the key null"),
    "replies-to-name": ("F16", 'with the target "ping" instead of "f.r@1"'),
    "omits-label": ("F17", "with the label None"),
    "seen-is-cursor": ("F17", "sent `add f.c@1` with `seen` 6 instead of 3"),
    "omits-seen": ("F17", "sent `complete` without `seen`"),
    "keeps-loser": ("F18", "sent `add f.r@1.a@1.dropped@1` after the race had ended"),
    "omits-cancel": ("F19", "did not send `cancel f.s@1`"),
    "drops-final-result": ("F19", 'returned ["STEP_CANCELLED", 2] instead of [1,2]'),
    "delivers-revoked": ("F20", "with a queued result: returned [1, 2]"),
    "revokes-locally": ("F20", "with a queued result: did not send `cancel f.s@1`"),
    "delivers-recorded-revoked": ("F20", "with a result in the journal: did not send `cancel f.s@1`"),
    "delivers-overtaking-result": ("F20", "with a result after the cancel: sent `add f.next@1` with `seen` 9"),
    "late-by-default": ("F21", "with an undeclared step: sent an entry"),
    "no-trial": ("F21", "in place of a recorded one: sent an entry"),
    "omits-only": ("F21", '`only` was not ["f.n@1"]'),
    "never-skips": ("F22", 'with the kind "task" instead of "value"'),
    "omits-skipped-digest": ("F22", 'instead of "skipped"'),
    "always-skips": ("F22", "in a new execution: added f.n@1 with the kind"),
}


@pytest.fixture(scope="module")
def runs():
    def run(defect):
        return kit("--only", DEFECTS[defect][0], "--", *WORKER, defect)

    with ThreadPoolExecutor(6) as pool:
        correct = pool.submit(kit, "--functions", "--", *WORKER)
        return dict(zip(DEFECTS, pool.map(run, DEFECTS), strict=True)) | {None: correct.result()}


def test_the_correct_worker_passes(runs):
    assert runs[None].returncode == 0, runs[None].stdout + runs[None].stderr
    assert "22 passed, 0 failed" in runs[None].stdout


@pytest.mark.parametrize("defect", DEFECTS)
def test_a_defect_fails_its_situation(runs, defect):
    (number, observation), run = DEFECTS[defect], runs[defect]
    assert run.returncode == 1, run.stdout + run.stderr
    assert re.search(f"FAIL {number} .*\n.*\n  observed: .*{re.escape(observation)}", run.stdout), run.stdout
    assert f"add --only {number}\n" in run.stdout


def test_every_situation_is_documented_and_has_a_defect():
    listed = [tuple(line.split()[:2]) for line in kit("--functions", "--list").stdout.splitlines()]
    page = (Path(__file__).parents[3] / "docs/conformance.md").read_text()
    assert listed == re.findall(r"^\| (F\d+) \| `(.+?)`", page, re.MULTILINE)
    assert {number for number, _ in listed} == {number for number, _ in DEFECTS.values()}


def test_a_worker_with_only_the_first_version_skips_the_later_situations():
    run = kit("--functions", "--", *WORKER, "first-version")
    assert run.returncode == 0, run.stdout + run.stderr
    assert "15 passed, 0 failed" in run.stdout
    assert re.findall(r"^SKIP (F\d+)", run.stdout, re.MULTILINE) == [f"F{number}" for number in range(16, 23)]


def test_a_situation_that_is_named_is_never_skipped():
    run = kit("--only", "F1,F16", "--", *WORKER, "first-version")
    assert run.returncode == 2
    assert "no contract for interpret()@1.1.0" in run.stderr


def test_a_worker_may_report_a_new_step_in_a_finished_block():
    run = kit("--only", "F15", "--", *WORKER, "reports-new-step")
    assert run.returncode == 0, run.stdout + run.stderr
    assert "reported a new step" in run.stdout


def test_a_worker_without_the_function_is_one_error():
    run = kit("--functions", "--", *PLAIN_WORKER)
    assert run.returncode == 2
    assert "no contract for interpret()@1.0.0" in run.stderr
