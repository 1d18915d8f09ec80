"""The workload of the profile-guided build. It fails unless every kind of work has run.

Its nodes are temporary and listen on loopback. It uses only the standard library, because the image's build runs it.
"""

import argparse
import json
import os
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager, suppress
from dataclasses import dataclass
from http.client import HTTPConnection, HTTPException
from pathlib import Path
from typing import Any

CALLERS = 8
FUNCTION_STEPS = 3
SCHEDULES_PER_CALLER = 25
EXECUTIONS_PER_S = 300
TIMERS_PER_S = 500
WAIT_S = 120
BENCH_LIMIT_S = 1_800
TASKS = (
    "--chain=3 --payload-bytes=32",
    "--chain=3 --callers=512",
    "--fan-out=10 --payload-bytes=1024",
    "--chain=3 --poll",
)
WORKFLOWS = """
name: function
version: 1.0.0
functions: {echo: {version: 1.0.0}}
steps: [{id: main, function: echo, input: "${input}"}]
result: "${steps.main.output}"
---
name: scheduled
version: 1.0.0
steps: [{id: answer, compute: "6 * 7"}]
"""


class Failed(Exception):
    """Work that has failed or has not run."""


def require(condition: object, message: str) -> None:
    if not condition:
        raise Failed(message)


def until(what: str, condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + WAIT_S
    while not condition():
        require(time.monotonic() < deadline, f"timed out after {WAIT_S} s waiting for {what}")
        time.sleep(0.1)


def is_ready(health_address: str) -> bool:
    with closing(HTTPConnection(health_address, timeout=WAIT_S)) as connection:
        connection.request("GET", "/readyz")
        return connection.getresponse().status == 200


def report(count: int, what: str) -> None:
    require(count > 0, f"no {what} ran")
    print(f"train: {count} {what}", flush=True)


@dataclass(frozen=True)
class Training:
    orbit: Path
    counts: Path | None
    home: Path
    seconds: int

    @contextmanager
    def spawn(self, *arguments: str) -> Iterator["subprocess.Popen[bytes]"]:
        """The builder's settings are left out, because they could name a real cluster or a collector."""
        environment = {name: os.environ[name] for name in ("PATH", "LD_LIBRARY_PATH") if name in os.environ}
        environment["LLVM_PROFILE_FILE"] = str((self.counts or self.home) / "%p.profraw")
        command = [str(self.orbit), *arguments]
        with subprocess.Popen(command, env=environment, stdout=subprocess.PIPE, start_new_session=True) as process:
            try:
                yield process
            except BaseException:
                with suppress(ProcessLookupError):
                    os.killpg(process.pid, signal.SIGKILL)
                raise

    def require_counts(self, pid: int) -> None:
        """A process writes its counts when it exits, so a node that was killed has none."""
        if self.counts:
            file = self.counts / f"{pid}.profraw"
            require(
                file.exists() and file.stat().st_size, "a node wrote no counts: it was killed or is not instrumented"
            )

    def bench(self, nodes: int, workload: str) -> Any:
        arguments = f"--nodes={nodes}", *workload.split()
        with self.spawn("bench", "--output=json", f"--data-dir={self.home}", *arguments) as process:
            output, _ = process.communicate(timeout=BENCH_LIMIT_S)
            require(process.returncode == 0, f"orbit bench {' '.join(arguments)} failed: {output.decode()}")
        figures = json.loads(output)
        for pid in figures["server_pids"]:
            self.require_counts(pid)
        return figures

    @contextmanager
    def node(self) -> Iterator[str]:
        """Runs a node, and yields its HTTP address."""
        listeners = (f"--{name}-listen=127.0.0.1:0" for name in ("http", "grpc", "peer", "health"))
        addresses = self.home / "node/addresses.json"
        with self.spawn("dev", "--log-level=warn", f"--data-dir={addresses.parent}", *listeners) as process:
            until("the node", lambda: addresses.exists() or process.poll() is not None)
            require(process.poll() is None, f"the node exited with {process.returncode}")
            listening = json.loads(addresses.read_text())
            until("the node's readiness", lambda: is_ready(listening["health"]))
            yield listening["http"]
            process.terminate()
            process.communicate(timeout=WAIT_S)
            require(process.returncode == 0, f"the node exited with {process.returncode}")
        self.require_counts(process.pid)


class Caller:
    """One connection to a node, and the workloads that `orbit bench` lacks. Each returns the amount of its work."""

    def __init__(self, address: str, name: str, seconds: int) -> None:
        self.connection = HTTPConnection(address, timeout=WAIT_S)
        self.name, self.end = name, time.monotonic() + seconds

    def call(self, path: str, body: Any = None) -> Any:
        """Sends a GET, or a POST if there is a body. A string is sent as YAML."""
        if body is None:
            self.connection.request("GET", f"/v1/{path}")
        else:
            text, kind = (body, "yaml") if isinstance(body, str) else (json.dumps(body), "json")
            self.connection.request("POST", f"/v1/{path}", text.encode(), {"content-type": f"application/{kind}"})
        response = self.connection.getresponse()
        content = response.read()
        require(response.status < 300, f"{path} returned {response.status}: {content[:1000]!r}")
        return json.loads(content or "null")

    def completed(self, workflow: str) -> int:
        return int(self.call(f"executions:count?workflow={workflow}&status=COMPLETED")["count"])

    def functions(self) -> int:
        """Starts a function and runs one, in turns. The one that it runs may be another caller's."""
        contract = {"task_name": "echo()", "contract_version": "1.0.0"}
        worker = {"worker_id": self.name, "runtime": "training", "contracts": [contract]}
        session = {"worker_session_id": self.call("workers/register", worker)["worker_session_id"]}
        count = 0
        while not count or time.monotonic() < self.end:
            count += 1
            self.call("executions", {"workflow": "function", "input": {"caller": self.name, "number": count}})
            task = self.call("workers/poll", session | {"wait_ms": 60_000})
            require(task, "a function was not dispatched")
            self.activate(task)
            self.call("workers/heartbeat", session)
        self.call("workers/unregister", session)
        return count

    def activate(self, activation: Any) -> None:
        """Runs a chain of inline steps, with the requests that an SDK sends."""
        value, cursor = activation["input"], 0
        entries: list[dict[str, Any]] = []
        for number in range(1, FUNCTION_STEPS + 1):
            entries.append({"action": "add", "step": f"main.echo@{number}", "spec": {"kind": "inline"}})
            update = {"token": activation["token"], "cursor": cursor, "entries": entries, "free_slots": 1}
            response = self.call("tasks/update-function", update)
            require(response["tasks"], f"an inline step was not dispatched: {response}")
            cursor = response["cursor"]
            entries = [{"action": "complete", "token": response["tasks"][0]["token"], "payload": value}]
        entries.append({"action": "return", "step": "main", "payload": value})
        response = self.call(
            "tasks/update-function", {"token": activation["token"], "cursor": cursor, "entries": entries}
        )
        require(response["ended"], f"a function did not end: {response}")

    def reads(self) -> int:
        count = 0
        while not count or time.monotonic() < self.end:
            page = self.call("executions?workflow=function&status=COMPLETED&limit=10")["executions"]
            require(page and self.completed("function"), "the list or the count has no executions")
            for execution in page:
                path = f"executions/{execution['execution_id']}"
                require(self.call(path)["output"] == self.call(f"{path}/input"), f"{path} has a wrong output")
                require(self.call(f"{path}/history")["events"], f"{path} has no history")
            count += 2 + 3 * len(page)
        return count

    def schedules(self) -> int:
        names = [f"{self.name}-{number}" for number in range(SCHEDULES_PER_CALLER)]
        for name in names:
            self.call("schedules", {"schedule_id": name, "workflow": "scheduled", "interval": "1s"})
        time.sleep(max(0, self.end - time.monotonic()))
        until("the schedules to fire", lambda: self.completed("scheduled") >= len(names))
        for name in names:
            self.call(f"schedules/{name}/pause", {})
        return len(names)


def train_with_bench(training: Training) -> None:
    """The sizes are counts, because on a slow machine a period could end before any execution does."""
    for nodes in (1, 3):
        for workload in TASKS:
            figures = training.bench(
                nodes, f"{workload} --warm-up=0s --executions={EXECUTIONS_PER_S * training.seconds}"
            )
            report(figures["executions"], f"executions of tasks (--nodes={nodes} {workload})")
        timers = TIMERS_PER_S * training.seconds
        # An instrumented node starts executions more slowly than the default allows for.
        figures = training.bench(nodes, f"--timers={timers} --within={training.seconds}s --setup-time={5 * timers}ms")
        report(figures["timer_late_ms"]["count"], f"timers (--nodes={nodes})")


def train_with_callers(training: Training) -> None:
    with training.node() as address, ThreadPoolExecutor(CALLERS) as pool:

        def once(work: Callable[[Caller], Any], name: str = "caller") -> Any:
            caller = Caller(address, name, training.seconds)
            with closing(caller.connection):
                return work(caller)

        def together(work: Callable[[Caller], int]) -> int:
            return sum(pool.map(lambda number: once(work, f"caller-{number}"), range(CALLERS)))

        once(lambda caller: caller.call("workflows", WORKFLOWS))
        functions = together(Caller.functions)
        # A count may stop early, and the index lags.
        until("completed functions", lambda: once(lambda caller: caller.completed("function")) >= min(functions, 100))
        report(functions, "functions")
        report(together(Caller.reads), "reads")
        together(Caller.schedules)
        report(once(lambda caller: caller.completed("scheduled")), "executions of schedules")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("orbit", type=Path)
    parser.add_argument("--counts", type=Path, help="directory for the counts, which each node must then write")
    parser.add_argument("--data-dir", type=Path, help="directory for temporary data")
    parser.add_argument("--seconds", type=int, default=10, help="nominal duration of each workload")
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    with tempfile.TemporaryDirectory(prefix="training-", dir=options.data_dir) as home:
        training = Training(options.orbit.resolve(), options.counts, Path(home), options.seconds)
        try:
            train_with_callers(training)
            train_with_bench(training)
        except (Failed, HTTPException, OSError, subprocess.TimeoutExpired) as error:
            sys.exit(f"train: {error}")


if __name__ == "__main__":
    main()
