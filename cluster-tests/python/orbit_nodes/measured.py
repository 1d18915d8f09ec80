"""Nodes of the long suites. They inherit the environment, and a failed request raises `Failed`."""

import http.client
import json
import os
import statistics
import subprocess
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from .process import NodeProcess, Process, flags, free_ports, kill, spawn

Figures = dict[str, Any]
CONNECTIONS = 16
TIMEOUT_S = 600
WAIT_S = 90


class Failed(Exception):
    """A wrong result or a timeout."""


@dataclass(frozen=True)
class Run:
    """Settings and resources of one step."""

    orbit: Path
    scale: float
    kills: int
    home: Path
    cleanup: ExitStack

    def scaled(self, size: int) -> int:
        return max(1, round(size * self.scale))

    def spawn(self, name: str, *arguments: str) -> Process:
        return spawn(self.cleanup, self.home / f"{name}.log", [self.orbit, *arguments])


class Node(NodeProcess):
    """An `orbit server` that keeps its ports and data across restarts."""

    def __init__(self, run: Run, name: str, ports: list[int], *options: str) -> None:
        super().__init__(name, zip(("http", "grpc", "health", "peer"), ports, strict=True))
        self.run = run
        self.http, self.grpc, self.health = map(self.address, ("http", "grpc", "health"))
        self.options = [*flags(self.listen_settings() | {"node_name": name, "data_dir": run.home / name}), *options]
        self.launch()

    def launch(self) -> None:
        self.process = self.run.spawn(self.name, "server", *self.options)

    def ready(self) -> bool:
        require(self.process.poll() is None, f"{self.name} exited with {self.process.returncode}")
        return self.is_ready(TIMEOUT_S)

    def restart(self) -> float:
        """Sends SIGKILL, and returns the seconds from the next start to readiness."""
        kill(self.process)
        began = time.monotonic()
        self.launch()
        until("readiness after a restart", self.ready)
        return since(began)

    def call(self, path: str, body: Any = None) -> Any:
        with connect(self.http) as connection:
            return request(connection, path, body)

    def command(self, *arguments: str) -> float:
        """Runs an `orbit` command against this node, and returns its duration in seconds."""
        began = time.monotonic()
        command = [str(self.run.orbit), *arguments, f"--address=http://{self.http}", "--retry-for=30s"]
        result = subprocess.run(command, check=False, capture_output=True, text=True, timeout=TIMEOUT_S)
        require(result.returncode == 0, f"orbit {arguments[0]} failed: {result.stderr}")
        return since(began)

    def start(self, workflow: str, *numbers: int) -> None:
        """Starts the execution WORKFLOW-N for each number, over one connection."""
        with connect(self.http) as connection:
            for n in numbers:
                body = {"workflow": workflow, "execution_id": f"{workflow}-{n}", "input": {"n": n}}
                request(connection, "executions", body)

    def fill(self, workflow: str, count: int) -> None:
        with ThreadPoolExecutor(CONNECTIONS) as pool:
            list(pool.map(lambda first: self.start(workflow, *range(first, count, CONNECTIONS)), range(CONNECTIONS)))

    def finish(self, execution: str) -> None:
        state = self.call(f"executions/{execution}/wait?timeout_ms=300000")
        require(state["status"] == "COMPLETED", f"{execution} is {state['status']}: {state.get('error')}")

    def latency_ms(self, path: str, rounds: int = 9) -> float:
        """Median duration of a GET, including connecting and parsing."""
        samples = []
        for _ in range(rounds):
            began = time.monotonic()
            self.call(path)
            samples.append(since(began))
        return round(statistics.median(samples) * 1000, 1)

    def commits(self) -> int:
        return sum(shard["applied"] for shard in self.call("health")["shards"])

    def rss_mib(self) -> float:
        pages = int(Path(f"/proc/{self.process.pid}/statm").read_text().split()[1])
        return round(pages * os.sysconf("SC_PAGE_SIZE") / 2**20, 1)

    def cpu_seconds(self) -> float:
        return cpu_seconds(self.process)


def cpu_seconds(process: Process) -> float:
    user, system = Path(f"/proc/{process.pid}/stat").read_text().rpartition(")")[2].split()[11:13]
    return (int(user) + int(system)) / os.sysconf("SC_CLK_TCK")


def require(condition: bool, message: str) -> None:
    if not condition:
        raise Failed(message)


def until(what: str, condition: Callable[[], bool]) -> None:
    deadline = time.monotonic() + WAIT_S
    while not condition():
        require(time.monotonic() < deadline, f"timed out after {WAIT_S} s waiting for {what}")
        time.sleep(0.01)


def since(began: float) -> float:
    return round(time.monotonic() - began, 4)


def rate(count: int, seconds: float) -> Figures:
    return {"count": count, "seconds": seconds, "per_second": round(count / seconds)}


def connect(address: str) -> closing[http.client.HTTPConnection]:
    return closing(http.client.HTTPConnection(address, timeout=TIMEOUT_S))


def request(connection: http.client.HTTPConnection, path: str, body: Any) -> Any:
    """Sends a GET, or a POST if there is a body. A string is sent as YAML."""
    if body is None:
        connection.request("GET", f"/v1/{path}")
    else:
        text, kind = (body, "yaml") if isinstance(body, str) else (json.dumps(body), "json")
        connection.request("POST", f"/v1/{path}", text, {"content-type": f"application/{kind}"})
    response = connection.getresponse()
    content = response.read()
    require(response.status in (200, 201, 202), f"{path} returned {response.status}: {content[:1000]!r}")
    return json.loads(content)


def three_nodes(run: Run, shards: int, *more_options: str) -> list[Node]:
    ports = free_ports(12)
    seeds = ",".join(f"127.0.0.1:{port}" for port in ports[3::4])
    options = [f"--cluster-seeds={seeds}", f"--cluster-shards={shards}", *more_options]
    nodes = [Node(run, f"node-{shards}-{n}", ports[4 * n : 4 * n + 4], *options) for n in range(3)]
    nodes[0].command("init")

    def balanced(node: Node) -> bool:
        return node.ready() and sum(shard["role"] == "leader" for shard in node.call("health")["shards"]) >= shards // 3

    until("balanced leadership", lambda: all(map(balanced, nodes)))
    return nodes
