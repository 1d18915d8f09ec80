"""Runs the commands of one page as its reader would: in a copy of the examples, beside a running node."""

import itertools
import re
import shlex
import signal
import subprocess
from collections.abc import Callable
from pathlib import Path

from orbit_nodes.sandbox import ENVIRONMENT, ORBIT, TIMEOUT, Node, Sandbox

# The port of the mock server, in pages and examples. Each run replaces it with a reserved one.
MOCK_PORT = "8099"
# These commands change nothing, so they can be repeated until the node has reached the state that the page shows.
READ = re.compile(r"orbit (show|list|query|eval|limit show) |cat \w")


def can_change(command: str) -> bool:
    """Whether the command's output may not be final yet."""
    return command.endswith("&") or READ.match(command) is not None


class Terminal:
    def __init__(self, sandbox: Sandbox, examples: Path, node: Node) -> None:
        self._sandbox = sandbox
        self._node = node
        self._port = str(sandbox.port + 50)
        self._jobs = itertools.count(1)
        for file in examples.iterdir():
            if file.is_file():
                sandbox.write(file.name, file.read_text().replace(MOCK_PORT, self._port))
        (sandbox.directory / "bin").mkdir()
        (sandbox.directory / "bin/orbit").symlink_to(ORBIT)

    def enter(self, command: str) -> Callable[[], str]:
        """Runs a command, or starts it if it ends with `&`. The result returns its latest output."""
        command = command.replace(MOCK_PORT, self._port)
        if command.startswith("orbit dev "):
            return self._start_node(command)
        if command.endswith("&"):
            name = f"job-{next(self._jobs)}"
            script = f"exec {command.removesuffix('&')}"
            self._sandbox.spawn(name, ["bash", "-c", script], self._variables(), stop=signal.SIGTERM)
            return lambda: self._sandbox.log(name).replace(self._port, MOCK_PORT)
        if READ.match(command):
            return lambda: self._run(command)
        output = self._run(command)
        return lambda: output

    def _start_node(self, command: str) -> Callable[[], str]:
        """A page that needs settings gets a node of its own, on reserved ports."""
        words = shlex.split(command.removesuffix("&"))[2:]
        settings = {name.removeprefix("--"): value for name, value in zip(words[::2], words[1::2], strict=True)}
        self._node = self._sandbox.dev(**settings)
        return self._node.log

    def _run(self, command: str) -> str:
        result = subprocess.run(
            ["bash", "-c", command],
            cwd=self._sandbox.directory,
            env=ENVIRONMENT | self._variables(),
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            encoding="utf-8",
            timeout=TIMEOUT,
            check=False,
        )
        return result.stdout.replace(self._port, MOCK_PORT)

    def _variables(self) -> dict[str, str]:
        return {
            "PATH": f"{self._sandbox.directory / 'bin'}:{ENVIRONMENT['PATH']}",
            "ORBIT_ADDRESS": f"http://{self._node.address()}",
            # The manual shows the wording for a terminal.
            "ORBIT_FORCE_TTY": "1",
        }
