"""Runs the commands of one page as its reader would: in a copy of the examples, beside a running node."""

import re
import shlex
import signal
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

from orbit_nodes.process import Process
from orbit_nodes.sandbox import ENVIRONMENT, ORBIT, ROOT, TIMEOUT, Node, Sandbox, Variables

# The port of the mock server, in pages and examples. Each run replaces it with a reserved one.
MOCK_PORT = "8099"
# The address to which workers connect. Each run replaces it with that of its node.
GRPC_ADDRESS = "127.0.0.1:7401"
STOP_LAST_JOB = "kill $! && wait $!"
# These commands change nothing, so they can be repeated until the node has reached the state that the page shows.
READ = re.compile(r"orbit (show|list|query|eval|workflows|limit show)\b|cat \w")


def can_change(command: str) -> bool:
    """Whether the command's output may not be final yet."""
    return command.endswith("&") or READ.match(command) is not None


class Terminal:
    def __init__(self, sandbox: Sandbox, examples: Path | None, node: Node, variables: Variables = None) -> None:
        self._sandbox = sandbox
        self._extra_variables = variables or {}
        self._node = node
        self._port = str(sandbox.port + 50)
        self._jobs: list[Process] = []
        self.directory = sandbox.directory
        self.timeout_s = TIMEOUT
        for file in examples.iterdir() if examples else ():
            if file.is_file():
                sandbox.write(file.name, self._localize(file.read_text()))
        (sandbox.directory / "bin").mkdir()
        (sandbox.directory / "bin/orbit").symlink_to(ORBIT)
        sandbox.write("bin/orbit-functions", '#!/bin/sh\nexec python -m orbit_sdk._functions "$@"\n').chmod(0o755)

    def enter(self, command: str) -> Callable[[], str]:
        """Runs a command, or starts it if it ends with `&`. The result returns its latest output."""
        command = self._localize(command)
        if command == STOP_LAST_JOB:
            self._jobs[-1].terminate()
            self._jobs[-1].wait(TIMEOUT)
            return lambda: ""
        if re.fullmatch(r"cd \w+", command):
            self.directory /= command.removeprefix("cd ")
            return lambda: ""
        if command.startswith("orbit dev "):
            return self._start_node(command)
        if command.endswith("&"):
            name = f"job-{len(self._jobs) + 1}"
            script = f"cd {shlex.quote(str(self.directory))} && exec {command.removesuffix('&')}"
            self._jobs.append(self._sandbox.spawn(name, ["bash", "-c", script], self._variables(), stop=signal.SIGTERM))
            return lambda: self._sandbox.log(name).replace(self._port, MOCK_PORT)
        if READ.match(command):
            return lambda: self._run(command)
        output = self._run(command)
        return lambda: output

    def _localize(self, text: str) -> str:
        return text.replace(MOCK_PORT, self._port).replace(GRPC_ADDRESS, self._node.address("grpc"))

    def _start_node(self, command: str) -> Callable[[], str]:
        """A page that needs settings gets a node of its own, on reserved ports."""
        words = shlex.split(command.removesuffix("&"))[2:]
        settings = {name.removeprefix("--"): value for name, value in zip(words[::2], words[1::2], strict=True)}
        self._node = self._sandbox.dev(**settings)
        return self._node.log

    def _run(self, command: str) -> str:
        result = subprocess.run(
            ["bash", "-c", command],
            cwd=self.directory,
            env=ENVIRONMENT | self._variables(),
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            encoding="utf-8",
            timeout=self.timeout_s,
            check=False,
        )
        return result.stdout.replace(self._port, MOCK_PORT)

    def _variables(self) -> dict[str, str]:
        return {
            "PATH": f"{self._sandbox.directory / 'bin'}:{Path(sys.executable).parent}:{ENVIRONMENT['PATH']}",
            "PYTHONPATH": str(ROOT / "workers/python/src"),
            "ORBIT_ADDRESS": f"http://{self._node.address()}",
            # The manual shows the wording for a terminal.
            "ORBIT_FORCE_TTY": "1",
            **self._extra_variables,
        }
