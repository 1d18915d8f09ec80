"""Real nodes on reserved loopback ports, and an HTTP client for them."""

import itertools
import json
import os
import shutil
import signal
import subprocess
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing, contextmanager
from http.client import HTTPConnection, HTTPException, HTTPSConnection
from pathlib import Path
from socketserver import BaseServer
from ssl import SSLContext
from typing import Any, NamedTuple, Self

from .process import LISTENERS, Command, NodeProcess, Process, flags, kill, reserve_ports, spawn

Variables = dict[str, str] | None

ROOT = Path(__file__).parents[3]
ORBIT = os.environ["ORBIT_BIN"]
TIMEOUT = 60
ADMIN = "admin-token-5d1c07e9b3a2"
WORKER = "worker-token-86f04ab1c7de"
DISCONNECTED = (OSError, HTTPException)
# The user's Orbit, proxy and telemetry settings must not reach a test.
ENVIRONMENT = {name: os.environ[name] for name in ("PATH", "LD_LIBRARY_PATH") if name in os.environ}
ECHO = {
    "name": "echo",
    "version": "1.0.0",
    "tasks": {"echo": {"version": "1.0.0"}},
    "steps": [{"id": "echo", "task": "echo", "input": "${input}"}],
    "result": "${steps.echo.output}",
}
REGISTRATION = {"worker_id": "w", "runtime": "shell", "contracts": [{"task_name": "echo", "contract_version": "1.0.0"}]}


def until[T](what: str, condition: Callable[[], T | None]) -> T:
    deadline, error = time.monotonic() + TIMEOUT, None
    while time.monotonic() < deadline:
        try:
            if value := condition():
                return value
        except DISCONNECTED as cause:
            error = cause
        time.sleep(0.05)
    raise AssertionError(f"timed out waiting for {what}") from error


def orbit(*arguments: str | Path, env: Variables = None, **settings: object) -> subprocess.CompletedProcess[str]:
    command = [ORBIT, *arguments, *flags(settings)]
    return subprocess.run(
        command, env=ENVIRONMENT | (env or {}), capture_output=True, text=True, timeout=TIMEOUT, check=False
    )


class Response(NamedTuple):
    status: int
    headers: dict[str, str]
    text: str

    def json(self) -> Any:
        return json.loads(self.text)


def send(connection: HTTPConnection, path: str, body: object = None, token: str | None = None) -> None:
    headers = {"content-type": "application/json"} | ({"authorization": f"Bearer {token}"} if token else {})
    method, text = ("GET", None) if body is None else ("POST", json.dumps(body))
    connection.request(method, path, text, headers)


def receive(connection: HTTPConnection) -> Response:
    """The next response, without the headers that differ every time."""
    response = connection.getresponse()
    headers = {name: value for name, value in response.getheaders() if name not in ("date", "x-request-id")}
    return Response(response.status, headers, response.read().decode())


def request(
    connection: HTTPConnection, path: str = "/v1/workflows", body: object = None, token: str | None = None
) -> Response:
    send(connection, path, body, token)
    return receive(connection)


class Sandbox(ExitStack):
    """A directory, a block of ports, and the processes and servers that use them."""

    def __init__(self, directory: Path) -> None:
        super().__init__()
        self.directory = directory
        self.nodes: list[Node] = []
        self.port = reserve_ports(self)

    def write(self, name: str, text: str | bytes) -> Path:
        temporary = self.directory / "partial"
        temporary.write_bytes(text if isinstance(text, bytes) else text.encode())
        return temporary.replace(self.directory / name)

    def log(self, name: str) -> str:
        return (self.directory / f"{name}.log").read_text(errors="replace")

    def spawn(self, name: str, command: Command, env: Variables = None, stop: int = signal.SIGKILL) -> Process:
        """Starts a process group, which gets the signal `stop` when the sandbox closes."""
        log, env = self.directory / f"{name}.log", ENVIRONMENT | (env or {})
        process = spawn(self, log, command, cwd=self.directory, env=env, stdin=subprocess.DEVNULL, process_group=0)

        @self.callback
        def stop_group() -> None:
            if process.poll() is None:
                os.killpg(process.pid, stop)
                process.wait()

        return process

    def serve[Server: BaseServer](self, server: Server) -> Server:
        self.enter_context(server)
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        self.callback(server.shutdown)
        return server

    def node(self) -> Node:
        self.nodes.append(Node(self, len(self.nodes)))
        return self.nodes[-1]

    def dev(self, **settings: Any) -> Node:
        return self.node().start("dev", **settings).ready()

    def worker(self, **settings: object) -> Process:
        return self.spawn("worker", [ORBIT, "worker", "exec", "--task=echo@1.0.0", *flags(settings), "--", "cat"])


@contextmanager
def open_sandbox(directory: Path) -> Iterator[Sandbox]:
    """A sandbox for a pytest fixture."""
    with Sandbox(directory) as sandbox:
        yield sandbox
    # pytest shows this only for a failed test.
    for log in sorted(directory.glob("*.log")):
        print(f"--- {log.name}\n{sandbox.log(log.stem)[-3000:]}")
    # RocksDB preallocates its files, so only the logs are kept.
    for identity in list(directory.glob("*/IDENTITY")):
        shutil.rmtree(identity.parent, ignore_errors=True)


class Node(NodeProcess):
    def __init__(self, sandbox: Sandbox, index: int) -> None:
        super().__init__(f"node-{index}", zip(LISTENERS, itertools.count(sandbox.port + 10 * index)))
        self.sandbox = sandbox

    def start(self, command: str = "server", env: Variables = None, **settings: object) -> Self:
        own = self.listen_settings() | {"node_name": self.name, "data_dir": self.name, "cluster_shards": 3}
        self.process = self.sandbox.spawn(self.name, [ORBIT, command, *flags(own | settings)], env)
        return self

    def variables(self) -> dict[str, str]:
        """Makes a user's `orbit dev` take this node's ports, and makes the CLI and a new project's worker use them."""
        listen = {f"ORBIT_{name.upper()}": str(value) for name, value in self.listen_settings().items()}
        return listen | {"ORBIT_ADDRESS": f"http://{self.address()}", "ORBIT_ADDRESSES": self.address("grpc")}

    def ready(self) -> Self:
        def is_ready() -> bool:
            assert self.process.poll() is None, self.log()
            return self.is_ready(TIMEOUT)

        until(f"{self.name} to be ready", is_ready)
        return self

    def init(self, **credentials: Any) -> Self:
        until("init", lambda: self.call("/v1/cluster/init", {}, **credentials).status == 200)
        return self.ready()

    def stop(self) -> Self:
        self.process.terminate()
        assert self.process.wait(TIMEOUT) == 0
        return self

    def kill(self) -> Self:
        kill(self.process)
        return self

    def connect(self, tls: SSLContext | None = None, listener: str = "http") -> closing[HTTPConnection]:
        """A connection that fails, instead of reopening, once it is closed."""
        address = self.address(listener)
        connection = (
            HTTPSConnection(address, timeout=TIMEOUT, context=tls) if tls else HTTPConnection(address, timeout=TIMEOUT)
        )
        connection.connect()
        connection.auto_open = False
        return closing(connection)

    def call(
        self,
        path: str = "/v1/workflows",
        body: object = None,
        token: str | None = None,
        tls: SSLContext | None = None,
        listener: str = "http",
    ) -> Response:
        with self.connect(tls, listener) as connection:
            return request(connection, path, body, token)

    def log(self) -> str:
        return self.sandbox.log(self.name)

    def await_log(self, *parts: str, count: int = 1) -> None:
        def lines() -> int:
            return sum(all(part in line for part in parts) for line in self.log().splitlines())

        until(f"{parts} in the log of {self.name}", lambda: lines() >= count)
