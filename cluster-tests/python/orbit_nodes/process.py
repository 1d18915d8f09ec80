"""Child processes with their logs in files, and the loopback ports that they listen on."""

import socket
import subprocess
from collections.abc import Iterable, Mapping, Sequence
from contextlib import ExitStack, closing, suppress
from http.client import HTTPConnection
from pathlib import Path
from typing import Any

Process = subprocess.Popen[bytes]
Command = Sequence[str | Path]
HOST = "127.0.0.1"
LISTENERS = ("http", "grpc", "peer", "health")


def spawn(cleanup: ExitStack, log: Path, command: Command, **options: Any) -> Process:
    """Starts a process that `cleanup` kills. The options go to `Popen`."""
    with log.open("ab") as output:
        process = subprocess.Popen(command, stdout=output, stderr=output, **options)
    cleanup.callback(kill, process)
    return process


def kill(process: Process) -> None:
    process.kill()
    process.wait()


def flags(settings: Mapping[str, object]) -> list[str]:
    return [f"--{key.replace('_', '-')}={value}" for key, value in settings.items()]


def free_ports(count: int) -> list[int]:
    """Ports that the kernel chooses. They are not reserved."""
    with ExitStack() as sockets:
        return [sockets.enter_context(socket.create_server((HOST, 0))).getsockname()[1] for _ in range(count)]


def reserve_ports(cleanup: ExitStack) -> int:
    """The first of 100 ports, below the range that the kernel gives to outgoing connections."""
    for first in range(16_000, 18_000, 100):
        with suppress(OSError):
            # No node uses the last port. Holding it keeps concurrent runs out of this block.
            cleanup.enter_context(socket.create_server((HOST, first + 99)))
            for port in range(first, first + 99):
                socket.create_server((HOST, port)).close()
            return first
    raise RuntimeError("no block of free loopback ports between 16000 and 18000")


class NodeProcess:
    """A node that keeps its name and ports across restarts."""

    process: Process

    def __init__(self, name: str, ports: Iterable[tuple[str, int]]) -> None:
        self.name, self.ports = name, dict(ports)

    def address(self, listener: str = "http") -> str:
        return f"{HOST}:{self.ports[listener]}"

    def listen_settings(self) -> dict[str, object]:
        return {f"{name}_listen": self.address(name) for name in LISTENERS}

    def is_ready(self, timeout_s: float) -> bool:
        with suppress(ConnectionError), closing(HTTPConnection(self.address("health"), timeout=timeout_s)) as probe:
            probe.request("GET", "/readyz")
            return probe.getresponse().status == 200
        return False
