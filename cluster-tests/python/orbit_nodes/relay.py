"""A process of `orbit-relay`, with its health port."""

from collections.abc import Sequence
from contextlib import closing
from http.client import HTTPConnection

from .process import HOST
from .sandbox import ROOT, TIMEOUT, Response, Sandbox, request, until

RELAY = ROOT / "relay/orbit-relay"


class RelayProcess:
    def __init__(self, sandbox: Sandbox, command: Sequence[str], index: int) -> None:
        self.name = f"relay-{index}"
        self._sandbox = sandbox
        self._health = f"{HOST}:{sandbox.port + 70 + index}"
        self._command = [*command, f"--health-listen={self._health}"]
        self.start()

    def start(self) -> None:
        self.process = self._sandbox.spawn(self.name, self._command)
        until("the relay's health port", lambda: self.get("/livez").status == 200)

    def stop(self) -> None:
        self.process.terminate()
        assert self.process.wait(TIMEOUT) == 0

    def get(self, path: str) -> Response:
        with closing(HTTPConnection(self._health, timeout=TIMEOUT)) as connection:
            return request(connection, path)

    def metrics(self) -> dict[str, float]:
        lines = (line.split() for line in self.get("/metrics").text.splitlines() if not line.startswith("#"))
        return {name.removeprefix("orbit_relay_"): float(value) for name, value in lines}

    def _labelled(self, family: str) -> dict[str, int]:
        metrics = self.metrics().items()
        return {name.split('"')[1]: int(value) for name, value in metrics if value and name.startswith(family)}

    def log(self) -> str:
        return self._sandbox.log(self.name)

    def await_log(self, text: str) -> None:
        until(f"{text!r} in the log of {self.name}", lambda: text in self.log())
