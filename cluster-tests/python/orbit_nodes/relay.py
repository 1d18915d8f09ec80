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

    def get(self, path: str) -> Response:
        with closing(HTTPConnection(self._health, timeout=TIMEOUT)) as connection:
            return request(connection, path)

    def metrics(self) -> dict[str, float]:
        lines = (line.split() for line in self.get("/metrics").text.splitlines() if not line.startswith("#"))
        return {name.removeprefix("orbit_relay_"): float(value) for name, value in lines}
