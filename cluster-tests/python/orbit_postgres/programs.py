"""The programs that cluster-tests/postgres/build makes."""

import json
import os
import select
import shutil
import subprocess
import sys
from collections.abc import Sequence
from typing import Any

from orbit_nodes.process import Process, kill
from orbit_nodes.relay import RELAY, RelayProcess
from orbit_nodes.sandbox import ENVIRONMENT, ROOT, TIMEOUT, Node, Sandbox, until

from .servers import Database

JAVA = ROOT / "workers/java"
PYTHON = [sys.executable, str(ROOT / "workers/python/conformance/postgres_worker.py")]
COMMANDS = {
    "python": PYTHON,
    "python-sync": [*PYTHON, "--sync"],
    "typescript": ["node", str(ROOT / "workers/typescript/dist/conformance/postgres.js")],
    "go": [str(ROOT / "workers/go/conformance/postgres/worker")],
    "java": [
        shutil.which("java") or "java",
        f"@{JAVA}/conformance/jvm.options",
        "-cp",
        f"{JAVA}/target/conformance/lib/*:{JAVA}/target/postgres/*:{JAVA}/target/postgres",
        "orbit.sdk.PostgresWorker",
    ],
}
LANGUAGES = os.environ.get("LANGUAGES", "python typescript go java").split()
TASKS = {name: {"version": "1.0.0"} for name in ("apply", "revert", "plain")}
COMPENSATE = {
    "task": "revert",
    "input": {"idempotency_key": "${idempotency_key}", "unknown": "${unknown}"},
    "timeout": "5s",
    "retry": {"max_attempts": 1000, "initial_delay": "100ms", "max_delay": "1s"},
}


def fixture_variables(url: str, *, pooled: bool, slots: int) -> dict[str, str]:
    variables = {"DATABASE_URL": url, "ORBIT_SLOTS": str(slots), "PYTHONPATH": str(ROOT / "workers/python/src")}
    return variables | ({"POOLED": "1"} if pooled else {})


def addresses(nodes: Sequence[Node]) -> str:
    return ",".join(node.address("grpc") for node in nodes)


def start_worker(
    sandbox: Sandbox, nodes: Sequence[Node], language: str, url: str, *, pooled: bool = False, slots: int = 8
) -> Process:
    name = f"{language}-pooled" if pooled else language
    variables = fixture_variables(url, pooled=pooled, slots=slots)
    variables |= {"ORBIT_ADDRESSES": addresses(nodes), "ORBIT_WORKER_ID": name}
    return sandbox.spawn(name, COMMANDS[language], variables)


def deploy(node: Node, *documents: dict[str, Any], token: str | None = None) -> None:
    for document in documents:
        response = node.call("/v1/workflows", {"version": "1.0.0"} | document, token)
        assert response.status < 300, response.text


class Caller:
    """A fixture that runs one delivery at a time, under a key that the test chooses."""

    def __init__(self, sandbox: Sandbox, language: str, url: str, *, pooled: bool) -> None:
        variables = ENVIRONMENT | fixture_variables(url, pooled=pooled, slots=2)
        with (sandbox.directory / f"{language}.log").open("ab") as log:
            self.process = subprocess.Popen(
                COMMANDS[language], env=variables, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log
            )
        sandbox.callback(kill, self.process)

    def send(self, task: str, key: str, input: object) -> None:
        assert self.process.stdin
        self.process.stdin.write(json.dumps({"task": task, "key": key, "input": input}).encode() + b"\n")
        self.process.stdin.flush()

    def receive(self) -> Any:
        assert self.process.stdout
        assert select.select([self.process.stdout], [], [], TIMEOUT)[0], "the fixture does not answer"
        line = self.process.stdout.readline()
        assert line, "the fixture has exited"
        return json.loads(line)


class Relay(RelayProcess):
    def __init__(
        self, sandbox: Sandbox, nodes: Sequence[Node], database: Database, *flags: str, index: int = 0
    ) -> None:
        super().__init__(sandbox, [*relay_command(nodes, database.url("relay")), *flags], index)

    def await_leadership(self) -> Relay:
        until("the relay to lead", lambda: self.metrics()["leader"])
        return self


def relay_command(nodes: Sequence[Node], url: str) -> list[str]:
    return [str(RELAY), "postgres", f"--database={url}", f"--addresses={addresses(nodes)}"]


def run(command: Sequence[str]) -> subprocess.CompletedProcess[str]:
    return subprocess.run(command, env=ENVIRONMENT, capture_output=True, text=True, timeout=TIMEOUT, check=False)


def await_delivery(database: Database) -> None:
    until("an empty outbox", lambda: not database.run("SELECT FROM orbit.outbox WHERE state = 'pending' LIMIT 1"))


def await_status(node: Node, execution: str, status: str) -> Any:
    def state() -> Any:
        found = node.call(f"/v1/executions/{execution}").json()
        return found if found.get("status") == status else None

    return until(f"{execution} to be {status}", state)
