"""Runs the shell worker against a real node that requires a token."""

import json
import os
import re
import shlex
import subprocess
import time
from pathlib import Path

import pytest

ORBIT = os.environ["ORBIT_BIN"]
WORKER = Path(__file__).with_name("worker")
ADMIN_TOKEN, WORKER_TOKEN = "admin-" + "0123456789" * 4, "worker-" + "0123456789" * 4
WORKFLOW = """
name: split
version: 1.0.0
tasks: {text.split: {version: 1.0.0}}
steps: [{id: split, task: text.split, input: "${input.text}", timeout: 1h, retry: {max_attempts: 1}}]
result: "${steps.split.output}"
"""
WAITING = """
trap 'touch cancelled; exit 1' TERM
echo "$ORBIT_IDEMPOTENCY_KEY" >>started
until [ -e release ]; do sleep 0.05; done
cat
"""


def wait_until(condition):
    deadline = time.monotonic() + 120
    while not condition():
        assert time.monotonic() < deadline, "timed out"
        time.sleep(0.05)


class Setup:
    def __init__(self):
        self.processes = []
        # On its own loopback address, no other test can take the port during a restart.
        self.address = "127.0.40.1:0"

    def start_node(self):
        addresses = Path(".orbit/addresses.json")
        addresses.unlink(missing_ok=True)
        listeners = [f"--{name}-listen=127.0.0.1:0" for name in ("grpc", "peer", "health")]
        self.node = subprocess.Popen(
            [ORBIT, "dev", "--cluster-shards=1", f"--http-listen={self.address}", *listeners],
            env=os.environ | {"ORBIT_AUTH_ADMIN_TOKEN": ADMIN_TOKEN, "ORBIT_AUTH_WORKER_TOKEN": WORKER_TOKEN},
        )
        self.processes.append(self.node)
        wait_until(addresses.exists)
        self.address = json.loads(addresses.read_text())["http"]

    def environment(self, token):
        return os.environ | {"ORBIT_ADDRESS": f"http://{self.address}", "ORBIT_TOKEN": token, "no_proxy": "*"}

    def start_worker(self, *arguments, token=WORKER_TOKEN):
        environment = self.environment(token) | {"TMPDIR": os.getcwd()}
        self.processes.append(subprocess.Popen([WORKER, *arguments], env=environment))
        return self.processes[-1]

    def orbit(self, *arguments):
        command = [ORBIT, *arguments, "--output=json", "--retry-for=2m"]
        run = subprocess.run(
            command, env=self.environment(ADMIN_TOKEN), stdout=subprocess.PIPE, timeout=180, check=False
        )
        return json.loads(run.stdout)

    def start(self, name, *options):
        return self.orbit("start", "split", "--id", name, "--input", '{"text": "a\\n\\nb"}', *options)

    def start_waiting_task(self):
        worker = self.start_worker("text.split", "1.0.0", "sh", "-c", WAITING)
        self.start("first")
        wait_until(Path("started").exists)
        return worker


@pytest.fixture
def cluster(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    setup = Setup()
    try:
        setup.start_node()
        Path("split.yaml").write_text(WORKFLOW)
        assert "error" not in setup.orbit("deploy", "split.yaml")
        yield setup
    finally:
        Path("release").touch()
        for process in reversed(setup.processes):
            process.kill()
            process.wait()


def test_fits_in_forty_lines():
    lines = WORKER.read_text().splitlines()
    assert len(lines) <= 40
    assert max(map(len, lines)) <= 120


def test_the_readme_example(cluster):
    example = re.search("^workers/shell/worker (.*)", WORKER.with_name("README.md").read_text(), re.MULTILINE)
    cluster.start_worker(*shlex.split(example[1]))
    assert cluster.start("first", "--wait")["output"] == ["a", "b"]


@pytest.mark.parametrize(
    ("script", "code"),
    [("exit 3", "EXIT_3"), ("echo '1, \"a\": 2'", "INVALID_OUTPUT"), ("jq -n '\"x\" * 5e6'", "OUTPUT_TOO_LARGE")],
)
def test_reports_failures(cluster, script, code):
    cluster.start_worker("text.split", "1.0.0", "sh", "-c", script)
    assert cluster.start("first", "--wait")["error"]["code"] == code


def test_stops_a_cancelled_command(cluster):
    cluster.start_waiting_task()
    cluster.orbit("cancel", "first")
    wait_until(Path("cancelled").exists)
    Path("release").touch()
    assert cluster.start("second", "--wait")["output"] == "a\n\nb"


def test_keeps_its_task_across_a_node_restart(cluster):
    cluster.start_waiting_task()
    cluster.node.kill()
    cluster.node.wait()
    Path("release").touch()
    cluster.start_node()
    for name in ("first", "second"):
        assert cluster.start(name, "--wait")["output"] == "a\n\nb"
    keys = Path("started").read_text().split()
    assert len(keys) == len(set(keys)) == 2


def test_finishes_and_unregisters_on_sigterm(cluster):
    worker = cluster.start_waiting_task()
    worker.terminate()
    Path("release").touch()
    assert worker.wait(120) == 0
    assert cluster.start("first", "--wait")["output"] == "a\n\nb"
    assert not any(entry["online"] for entry in cluster.orbit("workers")["workers"])


def test_exits_on_a_wrong_token(cluster, capfd):
    assert cluster.start_worker("text.split", "1.0.0", "cat", token="wrong").wait(120) == 1
    assert "UNAUTHENTICATED" in capfd.readouterr().err
