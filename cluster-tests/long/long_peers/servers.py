"""Starts the other systems on loopback, with empty stores, synced commits and no telemetry."""

import http.client
import json
import os
import subprocess
from argparse import Namespace
from pathlib import Path

from orbit_nodes.measured import Run, connect, require, until
from orbit_nodes.process import Process, free_ports, spawn

HOST = "127.0.0.1"
DURABILITY = {
    "orbit": "default: each commit is synced to the Raft log",
    "restate": "default: the log server syncs its write-ahead log (rocksdb-disable-wal-fsync=false)",
    "temporal": "SQLite in a file, with journal_mode=WAL and synchronous=FULL",
}
TEMPORAL_SETTINGS = (
    "frontend.enableServerVersionCheck=false",
    # Save round trips through the task queue.
    "system.enableEagerWorkflowStart=true",
    "system.enableActivityEagerExecution=true",
    # With one worker, more partitions would only forward tasks to each other.
    "matching.numTaskqueueReadPartitions=1",
    "matching.numTaskqueueWritePartitions=1",
    # Rate limits must not decide the result.
    "frontend.rps=100000",
    "frontend.namespaceRPS=100000",
)


def start_server(run: Run, program: Path, *arguments: str, **variables: str) -> subprocess.Popen[bytes]:
    environment = {"PATH": os.environ["PATH"], "HOME": str(run.home), "DO_NOT_TRACK": "1", **variables}
    return spawn(run.cleanup, run.home / f"{program.name}.log", [program, *arguments], env=environment, cwd=run.home)


def until_accepted(server: subprocess.Popen[bytes], port: int, path: str, body: object = None) -> None:
    """Repeats a GET, or a POST if there is a body, until it succeeds."""

    def accepted() -> bool:
        require(server.poll() is None, f"the server exited with {server.returncode}")
        try:
            with connect(f"{HOST}:{port}") as connection:
                method, text = ("GET", None) if body is None else ("POST", json.dumps(body))
                connection.request(method, path, text, {"content-type": "application/json"})
                return connection.getresponse().status in (200, 201)
        except ConnectionError, http.client.HTTPException:
            return False

    until(f"a response to {path}", accepted)


def restate(run: Run, programs: Namespace, nodes: int) -> str:
    """Starts the servers and the services, and returns the addresses of the ingresses, separated by commas."""
    services, *ports = free_ports(1 + 3 * nodes)
    start_server(run, programs.restate_workload, f"{HOST}:{services}")
    return restate_servers(run, programs.restate, services, ports)[1]


def restate_servers(run: Run, program: Path, services: int, ports: list[int]) -> tuple[list[Process], str]:
    """Starts a server for every three ports, and deploys the services that listen on the port `services`."""
    peers, admins, ingresses = ports[::3], ports[1::3], ports[2::3]
    nodes = len(peers)
    listen = "--listen-mode=tcp", f"--bind-ip={HOST}", f"--advertised-host={HOST}"
    servers = [
        start_server(
            run,
            program,
            *listen,
            f"--bind-port={peers[index]}",
            f"--node-name=node-{index}",
            "--log-filter=warn",
            RESTATE_DISABLE_TELEMETRY="true",
            RESTATE_ADMIN__BIND_PORT=str(admins[index]),
            RESTATE_INGRESS__BIND_PORT=str(ingresses[index]),
            RESTATE_AUTO_PROVISION=json.dumps(index == 0),
            # A write needs a majority, as in Orbit.
            RESTATE_DEFAULT_REPLICATION=str(nodes // 2 + 1),
            RESTATE_METADATA_CLIENT__ADDRESSES=json.dumps([f"http://{HOST}:{port}" for port in peers]),
        )
        for index in range(nodes)
    ]
    until_accepted(servers[0], admins[0], "/deployments", {"uri": f"http://{HOST}:{services}"})
    # Calls go to random partitions. This many make it likely that all 24 have a leader before the warm-up.
    for call in range(100):
        until_accepted(servers[call % nodes], ingresses[call % nodes], "/Task/echo", {})
    return servers, ",".join(f"{HOST}:{port}" for port in ingresses)


def temporal(run: Run, programs: Namespace, _nodes: int) -> str:
    """Starts the development server, and returns its gRPC address."""
    grpc, api = free_ports(2)
    arguments = ["--headless", "--log-level=error", f"--ip={HOST}", f"--port={grpc}", f"--http-port={api}"]
    arguments += [f"--db-filename={run.home / 'temporal.db'}"]
    arguments += ["--sqlite-pragma=journal_mode=WAL", "--sqlite-pragma=synchronous=FULL"]
    arguments += [f"--dynamic-config-value={setting}" for setting in TEMPORAL_SETTINGS]
    server = start_server(
        run, programs.temporal, "server", "start-dev", *arguments, TEMPORAL_VERSION_CHECK_DISABLED="1"
    )
    until_accepted(server, api, "/api/v1/namespaces/default")
    return f"{HOST}:{grpc}"


SERVERS = {"restate": restate, "temporal": temporal}
CLUSTER_SIZES = {"restate": (1, 3), "temporal": (1,)}
