"""Runs a node, the traced worker and one order. Shared by `make traces` and the test."""

import json
import os
import subprocess
import sys
import time
import urllib.request
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

HERE = Path(__file__).resolve().parent
SHOP = HERE.parent / "order-fulfilment"
TIMEOUT_S = 60
ORDER_ID = "order-1042"
# The carrier does not serve Antarctica, so shipping fails and the earlier steps are compensated.
ORDER = {
    "order_id": ORDER_ID,
    "email": "customer@example.com",
    "country": "AQ",
    "items": [{"sku": "lamp", "cents": 4500}],
}
ATTEMPTS = ["stock.reserve", "payments.charge", "payments.charge", "shipping.book", "payments.refund", "stock.release"]


class DemoError(Exception):
    """A failure with a message for the user."""


class Processes:
    """Child processes, with their logs and data in one directory."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self._children: dict[str, subprocess.Popen[bytes]] = {}

    def start(self, name: str, command: Sequence[str | Path], **variables: str) -> None:
        # The user's settings for another node or collector must not redirect the demo.
        inherited = {key: value for key, value in os.environ.items() if not key.startswith(("ORBIT_", "OTEL_"))}
        environment = {**inherited, "no_proxy": "*", "NO_PROXY": "*", **variables}
        with open(self.directory / f"{name}.log", "wb") as log:
            self._children[name] = subprocess.Popen(command, stdout=log, stderr=log, env=environment)

    def check(self) -> None:
        """Raises if a process has exited."""
        for name, child in self._children.items():
            if child.poll() is not None:
                raise DemoError(f"{name} exited with status {child.returncode}\n{self._log_tail(name)}")

    def wait_for[T](self, description: str, probe: Callable[[], T | None]) -> T:
        """Polls until `probe` returns a true value. I/O and JSON errors count as not ready."""
        deadline = time.monotonic() + TIMEOUT_S
        while True:
            self.check()
            cause = ""
            try:
                if result := probe():
                    return result
            except (OSError, json.JSONDecodeError) as error:
                cause = f": {error}"
            if time.monotonic() > deadline:
                logs = "\n".join(map(self._log_tail, self._children))
                raise DemoError(f"timed out after {TIMEOUT_S} s waiting for {description}{cause}\n{logs}")
            time.sleep(0.1)

    def close(self) -> None:
        """Kills the processes. Their data is temporary, so they need no graceful shutdown."""
        for child in self._children.values():
            child.kill()
        for child in self._children.values():
            child.wait()

    def _log_tail(self, name: str) -> str:
        lines = (self.directory / f"{name}.log").read_text(errors="replace").splitlines()
        return "\n".join(f"  {name}: {line}" for line in lines[-10:])


def request(url: str, body: str | None = None, content_type: str = "application/json") -> Any:
    """Sends a GET, or a POST if there is a body, and returns the JSON response."""
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    message = urllib.request.Request(url, body.encode() if body else None, {"content-type": content_type})
    with opener.open(message, timeout=TIMEOUT_S) as response:
        return json.loads(response.read() or "null")


def start_shop(processes: Processes, orbit: str, otlp_url: str) -> str:
    """Starts a node and the worker, registers the workflow, and returns the node's URL."""
    data = processes.directory / "data"
    listeners = [f"--{name}-listen=127.0.0.1:0" for name in ("http", "grpc", "peer", "health")]
    export = [f"--otlp-endpoint={otlp_url}", "--otlp-signals=traces", "--otlp-node-sample-ratio=0"]
    processes.start("node", [orbit, "dev", "--data-dir", data, *listeners, *export])
    addresses = processes.wait_for("the node's addresses", lambda: json.loads((data / "addresses.json").read_text()))
    node = f"http://{addresses['http']}"
    source = (SHOP / "order-fulfilment.yaml").read_text()
    processes.wait_for("the node", lambda: request(f"{node}/v1/workflows", source, "application/yaml"))

    ledger = processes.directory / "ledger.jsonl"
    processes.start(
        "worker",
        [sys.executable, HERE / "traced_worker.py", "--address", addresses["grpc"], "--ledger", ledger],
        PYTHONPATH=str(SHOP),
        OTEL_EXPORTER_OTLP_ENDPOINT=otlp_url,
        OTEL_BSP_SCHEDULE_DELAY="200",
    )
    processes.wait_for("the worker", lambda: request(f"{node}/v1/workers")["workers"])
    return node


def start_order(processes: Processes, node: str) -> str:
    """Starts the order and returns its trace id."""
    start = json.dumps({"workflow": "order-fulfilment", "execution_id": ORDER_ID, "input": ORDER})
    processes.wait_for("the order to start", lambda: request(f"{node}/v1/executions", start))
    return str(request(f"{node}/v1/executions/{ORDER_ID}")["trace_id"])


def is_complete(span_names: list[str]) -> bool:
    """True once the root span and the worker's spans have arrived. The two processes export independently."""
    processed = sum(name.startswith("process ") for name in span_names)
    return "workflow order-fulfilment" in span_names and processed >= len(ATTEMPTS)
