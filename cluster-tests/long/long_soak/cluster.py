"""The processes of a run, and an HTTP client that retries as docs/api.md describes."""

import asyncio
import hashlib
import http.client
import json
import random
import secrets
import socket
import ssl
import subprocess
import sys
import time
from collections.abc import Awaitable, Callable, Iterator
from contextlib import closing
from pathlib import Path
from typing import Any

from orbit_nodes.measured import Failed, Node, Run, require
from orbit_nodes.process import spawn
from orbit_sdk import Client, OrbitError, Tls, Worker

from . import functions
from .services import OTLP_SIGNALS, Services

NODES = 5
RETENTION_S = 180
# Below the retention, so that a result cannot expire before it is verified.
OPERATION_TIMEOUT_S = 150
STEADY_STATE_SETTINGS = (
    "--cluster-shards=5",
    f"--retention={RETENTION_S}s",
    "--backup-interval=5m",
    "--backup-retention=10m",
)


def unused_ports() -> Iterator[int]:
    """Ports below the ephemeral range, which no outgoing connection can take while their node is down."""
    for port in range(random.randrange(10_000, 19_000), 20_000):
        try:
            socket.create_server(("127.0.0.1", port)).close()
        except OSError:
            continue
        yield port


async def eventually[T](what: str, look: Callable[[], Awaitable[T | None]], timeout_s: float = 300) -> T:
    """Polls until the result is truthy."""
    deadline, pause_s = time.monotonic() + timeout_s, 0.05
    while not (found := await look()):
        require(time.monotonic() < deadline, f"timed out waiting for {what}")
        await asyncio.sleep(pause_s)
        pause_s = min(1, pause_s * 1.2)
    return found


class Api:
    """Sends each attempt to a random node, as the admin."""

    def __init__(self, home: Path, nodes: list[Node]) -> None:
        self._nodes = nodes
        self._tls = ssl.create_default_context(cafile=home / "tls/ca.pem")
        token = (home / "admin.token").read_text()
        self._headers = {"authorization": f"Bearer {token}", "content-type": "application/json"}

    async def get(self, path: str) -> Any:
        return await self.send("GET", f"/v1/{path}")

    async def post(self, path: str, **body: Any) -> Any:
        return await self.send("POST", f"/v1/{path}", body)

    async def delete(self, path: str) -> None:
        try:
            await self.send("DELETE", f"/v1/{path}")
        except OrbitError as error:
            if not error.code.endswith("NOT_FOUND"):  # An earlier attempt may have deleted it.
                raise

    async def send(self, method: str, path: str, body: Any = None, **headers: str) -> Any:
        """Also retries after an unknown outcome, so the caller must allow for a repeat."""
        deadline = time.monotonic() + OPERATION_TIMEOUT_S
        while time.monotonic() < deadline:
            try:
                status, content = await asyncio.to_thread(self._attempt, method, path, body, headers)
            except (OSError, http.client.HTTPException) as error:
                status, content = 503, repr(error)
            if status < 300:
                return content
            # A client would also retry a 500, but no fault of this test justifies one.
            if status not in (429, 503):
                raise OrbitError(content["error"]["code"], f"{method} {path}: {content['error']['message']}")
            await asyncio.sleep(1 if status == 429 else 0.2)
        raise Failed(f"{method} {path} kept failing: {content}")

    def _attempt(self, method: str, path: str, body: Any, headers: dict[str, str]) -> tuple[int, Any]:
        address = random.choice(self._nodes).http
        with closing(http.client.HTTPSConnection(address, timeout=60, context=self._tls)) as connection:
            connection.request(method, path, None if body is None else json.dumps(body), self._headers | headers)
            response = connection.getresponse()
            text = response.read().decode()
            return response.status, json.loads(text) if "json" in response.getheader("content-type", "") else text


class Cluster:
    def __init__(self, run: Run) -> None:
        self.run, self.home = run, run.home
        self.services = Services(run.cleanup)
        self._ports = unused_ports()
        self._create_credentials()
        ports = [self.node_ports() for _ in range(NODES)]
        options = [
            *STEADY_STATE_SETTINGS,
            *self.access_settings(),
            "--cluster-seeds=" + ",".join(f"127.0.0.1:{own[3]}" for own in ports),
            "--http-task-enabled=true",
            f"--http-task-allow={self.services.address}",
            f"--otlp-endpoint=http://{self.services.address}",
            f"--otlp-signals={','.join(OTLP_SIGNALS)}",
        ]
        self.nodes = [
            Node(run, f"node-{n}", own, *options, f"--audit-file={self.home}/audit-{n}.jsonl")
            for n, own in enumerate(ports, 1)
        ]
        # A restart would hide a leak, so two nodes run from start to end.
        self.permanent, self.restartable = self.nodes[:2], self.nodes[2:]
        self.api = Api(self.home, self.nodes)
        self.workers: list[subprocess.Popen[bytes]] = []

    def node_ports(self) -> list[int]:
        return [next(self._ports) for _ in range(4)]

    def _create_credentials(self) -> None:
        subprocess.run([self.run.orbit, "tls", "dev"], cwd=self.home, check=True, capture_output=True)
        for name in ("admin.token", "worker.token", "client.token", "backup.key"):
            (self.home / name).touch(0o600)
            (self.home / name).write_text(secrets.token_hex(32))
        digest = hashlib.sha256((self.home / "client.token").read_bytes()).hexdigest()
        callers = f'[[client]]\nid = "load"\ntoken_sha256 = "{digest}"\nworkflows = ["*"]\nactions = ["*"]\n'
        (self.home / "callers.toml").write_text(callers)

    def access_settings(self) -> list[str]:
        files = {
            "tls-cert": "tls/node.pem",
            "tls-key": "tls/node-key.pem",
            "tls-ca": "tls/ca.pem",
            "auth-admin-token-file": "admin.token",
            "auth-worker-token-file": "worker.token",
            "auth-callers-file": "callers.toml",
            "backup-target": "backups",
            "backup-key-file": "backup.key",
        }
        return [f"--{flag}={self.home / file}" for flag, file in files.items()]

    async def start(self) -> None:
        for folder in ("backups", "tokens"):
            (self.home / folder).mkdir(exist_ok=True)
        await Api(self.home, self.nodes[:1]).post("cluster/init")
        await self.settle()
        async with self.client("admin") as client:
            await client.deploy(Path(__file__).with_name("workflows.yaml").read_text())
            for function in functions.register(Worker(self.nodes[0].grpc)):
                await client.deploy(function)
        self.workers = [self.start_worker() for _ in range(2)]
        access = [f"--ca={self.home}/tls/ca.pem", f"--token-file={self.home}/worker.token"]
        addresses = "--address=" + ",".join(f"https://{node.http}" for node in reversed(self.nodes))
        self.run.spawn("command-worker", "worker", "exec", addresses, *access, "--task=cat@1.0.0", "--", "cat")

    def start_worker(self) -> subprocess.Popen[bytes]:
        command = [sys.executable, "-m", "long_soak.worker", str(self.home), *(node.grpc for node in self.nodes)]
        return spawn(self.run.cleanup, self.home / "workers.log", command)

    def client(self, caller: str = "client") -> Client:
        addresses = [node.grpc for node in random.sample(self.nodes, NODES)]
        tls, token = Tls(self.home / "tls/ca.pem"), (self.home / f"{caller}.token").read_text()
        return Client(addresses, tls=tls, token=token, retry_for=OPERATION_TIMEOUT_S)

    async def settle(self) -> None:
        """Waits until the cluster can tolerate another fault. Fails if a process has exited by itself."""
        require(all(worker.poll() is None for worker in self.workers), "a worker has exited")

        async def is_settled() -> bool:
            if not await asyncio.to_thread(lambda: all(node.ready() for node in self.nodes)):
                return False
            placement = await self.api.get("cluster/placement")
            return bool(placement["settled"]) and [node["state"] for node in placement["nodes"]] == ["up"] * NODES

        await eventually("ready nodes and a settled placement", is_settled)
