"""Starts a node with the worker of orbit-worker.mjs."""

import json
import time
from pathlib import Path
from typing import Any

from long_operations import single_node
from long_peers.servers import HOST, start_server, until_accepted
from orbit_nodes.measured import Run, connect, request, until
from orbit_nodes.process import free_ports

HERE = Path(__file__).resolve().parent
NODE_JS = Path("node")
POLL_S = 0.05


class Worker:
    """A worker with these `WorkerOptions`, on a new node."""

    def __init__(self, run: Run, **options: int) -> None:
        self.node = single_node(run)
        (self.port,) = free_ports(1)
        arguments = str(HERE / "orbit-worker.mjs"), self.node.grpc, str(self.port), json.dumps(options)
        self.process = start_server(run, NODE_JS, *arguments)
        until_accepted(self.process, self.port, "/v1/counters")

    def read(self, name: str = "counters") -> Any:
        with connect(f"{HOST}:{self.port}") as connection:
            return request(connection, name, None)

    def await_count(self, counter: str, count: int) -> None:
        def reached() -> bool:
            time.sleep(POLL_S)
            return bool(self.read()[counter] >= count)

        until(f"{count} {counter}", reached)
