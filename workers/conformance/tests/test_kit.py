"""Runs `orbit conformance` against a correct worker, defective workers and commands that are not workers."""

import os
import re
import signal
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

KIT = [os.environ["ORBIT_BIN"], "conformance"]
WORKER = [sys.executable, str(Path(__file__).with_name("defective_worker.py"))]

# Each defect, the situation that must catch it, and a pattern for the observation.
DEFECTS = {
    "gives-up": (1, r"exited \(exit status: 1\)"),
    "exits-with-zero": (2, "ended with exit status: 0"),
    "forgets-session": (3, "did not resume session-1"),
    "hello-without-tokens": (3, r'the hello lists \[\] instead of \["t1", "t2"\]'),
    "keeps-expired-session": (4, "sent the expired session-1 again"),
    "ignores-drain": (5, "waiting for a hello on a new stream"),
    "ignores-silence": (6, "waiting for another connection attempt"),
    "leaves-old-node": (6, "closed a healthy stream"),
    "no-backoff": (7, "pauses did not grow"),
    "late-receipt": (8, "receipts took"),
    "offers-all-slots": (9, "too many slots: 2 free and 1 taken"),
    "runs-duplicate": (10, "ran t1 2 times"),
    "ignores-version": (11, "output {} instead of NO_HANDLER"),
    "unnamed-field": (12, "does not name the field"),
    "rounds": (13, "9007199254740992 instead of output 9007199254740993"),
    "encodes-again": (14, "but resent"),
    "drops-undecided-result": (15, "to be resent after OUTCOME_UNKNOWN"),
    "keeps-rejected-token": (16, "waiting for a heartbeat with an empty token list"),
    "ignores-payload-limit": (17, r"\(262145 bytes\) instead of OUTPUT_TOO_LARGE"),
    "one-large-message": (18, "the limit is 524288"),
    "sends-nan": (19, "output NaN instead of INVALID_OUTPUT"),
    "known-outcome": (20, "unknown: false.* instead of UNHANDLED_ERROR"),
    "drops-failure-details": (21, "reported the details `` instead of"),
    "lists-only-running": (22, r'a heartbeat lists \["t1"\] instead of'),
    "no-heartbeat-while-blocked": (23, "waiting for a heartbeat"),
    "throttles-details": (24, 'the details at the failure were `{"n":1}`'),
    "late-cancel": (25, "cancellations took"),
    "abandons-cancelled-handler": (26, "reported a result for t1"),
    "uses-wall-clock": (27, "to log `cancelled`"),
    "offers-slots-when-stopping": (28, "kept offering slots"),
    "exits-before-ack": (28, "while the kit waited for|before the last ack"),
    "never-unregisters": (28, "without calling Unregister"),
    "ignores-grace": (29, "waiting for the worker to exit"),
    "ignores-session-file": (30, "did not resume session-1"),
    "trusts-proxy": (31, r"exited \(exit status: 1\)"),
    "delay-in-seconds": (32, "a delay of 1 ms instead of 1500 ms"),
}


def kit(*arguments):
    return subprocess.run([*KIT, *arguments], capture_output=True, text=True, check=False)


@pytest.fixture(scope="module")
def runs():
    """Runs concurrently, and starts with the defects that only a timeout reveals."""

    def run(defect):
        return kit("--only", str(DEFECTS[defect][0]), "--", *WORKER, defect)

    # This one goes first and alone: repeated stalls look like backoff.
    results = {"no-backoff": run("no-backoff")}
    others = sorted(DEFECTS.keys() - results, key=lambda name: not re.search("waiting|^to ", DEFECTS[name][1]))
    with ThreadPoolExecutor(12) as pool:
        correct = pool.submit(kit, "--", *WORKER)
        results.update(zip(others, pool.map(run, others), strict=True))
        return results | {None: correct.result()}


def test_the_correct_worker_passes(runs):
    assert runs[None].returncode == 0, runs[None].stdout + runs[None].stderr
    assert "32 passed, 0 failed" in runs[None].stdout


@pytest.mark.parametrize("defect", DEFECTS)
def test_a_defect_fails_its_situation(runs, defect):
    (number, observation), run = DEFECTS[defect], runs[defect]
    assert run.returncode == 1, run.stdout + run.stderr
    assert re.search(f"FAIL +{number} .*\n  expected: .+\n  observed: .*({observation})", run.stdout), run.stdout


def test_a_failure_shows_the_messages_and_the_output(runs):
    report = runs["exits-with-zero"].stdout
    assert "node: refuses the hello" in report
    assert "giving up: this worker may not register" in report
    assert "--only 2" in report


def test_every_situation_is_documented_and_has_a_defect():
    listed = [tuple(line.split()[:2]) for line in kit("--list").stdout.splitlines()]
    page = (Path(__file__).parents[3] / "docs/conformance.md").read_text()
    assert listed == re.findall(r"^\| (\d+) \| `(.+?)`", page, re.MULTILINE)
    assert {int(number) for number, _ in listed} == {number for number, _ in DEFECTS.values()}


def test_selects_by_name_or_number():
    report = kit("--only", "exception,13", "--verbose", "--", *WORKER).stdout
    assert sorted(re.findall(r"^PASS (\d+)", report, re.MULTILINE)) == ["13", "20"]
    assert "node: welcome" in report


@pytest.mark.parametrize(
    ("arguments", "error"),
    [
        ([], "COMMAND"),
        (["--only", "33", "--", "true"], "a number from 1 to 32"),
        (["--jobs", "0", "--", "true"], "--jobs"),
        (["--time-scale", "NaN", "--", "true"], "a number from 0.01"),
        (["--", "./no-such-worker"], "cannot start ./no-such-worker: No such file"),
        (["--", "sh", "-c", "echo missing module >&2; exit 7"], "exit status: 7.*missing module"),
        (["--time-scale", "0.01", "--", "sleep", "600"], "ORBIT_ADDRESSES: timed out after 1.2s"),
        (["--", *WORKER, "missing-contract"], "no contract for big@1.0.0"),
    ],
)
def test_explains_why_it_cannot_run(arguments, error):
    run = kit(*arguments)
    assert run.returncode == 2
    assert re.search(error, run.stderr, re.DOTALL), run.stderr


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM, signal.SIGHUP])
def test_a_signal_removes_the_workers_processes_and_files(number):
    read, write = os.pipe()
    script = f'(sleep 100; echo survived) >&{write} & echo "$ORBIT_SESSION_FILE" >&{write}; wait'
    with subprocess.Popen([*KIT, "--", "bash", "-c", script], pass_fds=[write]) as process, open(read) as pipe:
        os.close(write)
        directory = Path(pipe.readline()).parent
        assert directory.exists()
        process.send_signal(number)
        assert pipe.read() == ""
    assert process.returncode > 0
    assert not directory.exists()
