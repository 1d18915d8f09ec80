"""A throwaway node for tests."""

import asyncio
import json
import os
import shutil
import subprocess
import tempfile
import threading
import time
from collections.abc import Sequence
from contextlib import ExitStack, closing
from http.client import HTTPConnection, HTTPException
from pathlib import Path
from typing import Self

from ._worker import Worker


def find_binary(binary: str | Path | None) -> str:
    name = str(binary or os.environ.get("ORBIT_BIN") or "orbit")
    if (program := shutil.which(name)) is None:
        raise FileNotFoundError(f"cannot find {name}; put orbit on the PATH, or set ORBIT_BIN to its path")
    return program


class DevNode:
    """Runs `orbit dev` on free loopback ports, with temporary data, for the length of a `with` or `async with` block.

    The program is `binary`, or else `$ORBIT_BIN`, or else `orbit` on the PATH. `arguments` are further flags. Other
    `ORBIT_*` and `OTEL_*` variables do not reach the node. Entering waits up to `timeout` seconds until it is ready.
    """

    address: str
    """The gRPC `host:port`, for `Client` and `Worker`."""
    http_address: str
    """The `host:port` of the HTTP API."""

    def __init__(self, *, binary: str | Path | None = None, arguments: Sequence[str] = (), timeout: float = 60) -> None:
        self._binary = str(binary or os.environ.get("ORBIT_BIN") or "orbit")
        self._arguments, self._timeout = list(arguments), timeout
        self._exit = ExitStack()

    def __enter__(self) -> Self:
        program = find_binary(self._binary)
        with ExitStack() as stack:
            self._directory = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="orbit-")))
            # As variables, these settings yield to flags in `arguments`.
            env = {name: value for name, value in os.environ.items() if not name.startswith(("ORBIT_", "OTEL_"))}
            env |= {f"ORBIT_{listener}_LISTEN": "127.0.0.1:0" for listener in ("HTTP", "GRPC", "PEER", "HEALTH")}
            env |= {"ORBIT_CLUSTER_SHARDS": "1"}
            command = [program, "dev", "--data-dir", str(self._directory / "data"), *self._arguments]
            with (self._directory / "log").open("wb") as log:
                process = subprocess.Popen(command, env=env, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
            stack.callback(process.wait)
            stack.callback(process.kill)
            deadline = time.monotonic() + self._timeout
            while not self._is_ready():
                if process.poll() is not None or time.monotonic() > deadline:
                    raise RuntimeError(f"orbit dev did not become ready:\n{self.log()[-4000:]}")
                time.sleep(0.02)
            self._exit = stack.pop_all()
        return self

    def __exit__(self, *_: object) -> None:
        self._exit.close()

    async def __aenter__(self) -> Self:
        starting = asyncio.ensure_future(asyncio.to_thread(self.__enter__))
        try:
            return await asyncio.shield(starting)
        except asyncio.CancelledError:
            await asyncio.wait([starting])
            self._exit.close()
            raise

    async def __aexit__(self, *_: object) -> None:
        await asyncio.to_thread(self._exit.close)

    def log(self) -> str:
        """Returns the node's output so far."""
        return (self._directory / "log").read_text(errors="replace")

    def worker(self, worker: Worker) -> Worker:
        """Returns a new worker for this node, with the handlers, slots and hooks of `worker`."""
        return worker._copy(self.address)

    def run(self, worker: Worker) -> None:
        """Runs `self.worker(worker)` in the background, with its own event loop, until the node stops."""
        copy = self.worker(worker)
        copy._check(0)
        thread = threading.Thread(target=copy.run, args=(0,), name="orbit-test-worker", daemon=True)
        thread.start()
        self._exit.callback(thread.join)
        self._exit.callback(copy.stop)

    def _is_ready(self) -> bool:
        try:
            addresses = json.loads((self._directory / "data/addresses.json").read_bytes())
            self.address, self.http_address = addresses["grpc"], addresses["http"]
            with closing(HTTPConnection(addresses["health"], timeout=1)) as connection:
                connection.request("GET", "/readyz")
                return connection.getresponse().status == 200
        except OSError, ValueError, HTTPException:
            return False
