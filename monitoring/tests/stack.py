"""A three-node cluster under light load, with a worker, an OTLP collector and Prometheus, all on loopback."""

import itertools
import os
import re
import signal
import socket
import subprocess
import threading
import time
from contextlib import ExitStack, suppress
from functools import partial
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import grpc
import requests
import yaml
from orbit.worker.v1 import worker_pb2, worker_pb2_grpc
from shipped import RULE_FILE

TIMEOUT_S = 120
LISTENERS = ("http", "grpc", "peer", "health")
NODE_OFFSETS = (0, 10, 20)


def eventually(check, deadline=None):
    """Repeats `check` until it passes, and returns its result. After the deadline, raises its last failure."""
    deadline = deadline or time.monotonic() + TIMEOUT_S
    while True:
        try:
            return check()
        except (AssertionError, requests.RequestException):
            if time.monotonic() > deadline:
                raise
            time.sleep(0.2)


def http(method, url, **arguments):
    with requests.Session() as session:
        session.trust_env = False
        response = session.request(method, url, timeout=30, **arguments)
    assert response.ok, f"{url}: {response.text}"
    return response


class Collector(BaseHTTPRequestHandler):
    """Rejects every second batch of spans, so that some are exported and some dropped."""

    statuses = itertools.cycle((200, 400))

    def do_POST(self):
        self.rfile.read(int(self.headers["content-length"]))
        self.send_response(next(self.statuses) if self.path == "/v1/traces" else 200)
        self.send_header("content-type", "application/x-protobuf")
        self.send_header("content-length", "0")
        self.end_headers()

    def log_message(self, *_):
        pass


class Stack:
    """Starts everything in `directory`. Closing `cleanup` stops it."""

    def __init__(self, directory, cleanup):
        self.directory, self.cleanup = directory, cleanup
        self.port = self.reserve_ports()
        self.api = f"http://{self.address('http')}"
        self.targets = [self.address("health", offset) for offset in NODE_OFFSETS]
        self.start_cluster()
        self.prometheus_url = self.start_prometheus()
        self.start_load()
        # All checks share one deadline, so that several failures do not add up their timeouts.
        self.deadline = time.monotonic() + TIMEOUT_S

    def address(self, listener, offset=0):
        return f"127.0.0.1:{self.port + offset + LISTENERS.index(listener)}"

    def reserve_ports(self):
        """The first of 30 free ports, below the range that the kernel gives to outgoing connections."""
        for first in range(14_000, 16_000, 30):
            with suppress(OSError), ExitStack() as probes:
                # No node uses the last port. Holding it keeps concurrent runs out of this block.
                self.cleanup.enter_context(socket.create_server(("127.0.0.1", first + 29)))
                for port in range(first, first + 29):
                    probes.enter_context(socket.create_server(("127.0.0.1", port)))
                return first
        raise RuntimeError("no block of free loopback ports between 14000 and 16000")

    def spawn(self, name, *command, **variables):
        """Starts a process group, without the user's Orbit, OpenTelemetry and proxy settings."""
        env = {key: value for key, value in os.environ.items() if not re.search("(?i)^orbit_|^otel_|_proxy$", key)}
        with (self.directory / f"{name}.log").open("w") as log:
            process = subprocess.Popen(
                command, cwd=self.directory, env=env | variables, stdout=log, stderr=log, process_group=0
            )
        self.cleanup.callback(process.wait)
        self.cleanup.callback(os.killpg, process.pid, signal.SIGTERM)

    def start_cluster(self):
        collector = self.cleanup.enter_context(ThreadingHTTPServer(("127.0.0.1", 0), Collector))
        threading.Thread(target=collector.serve_forever).start()
        self.cleanup.callback(collector.shutdown)
        flags = [f"--{listener}-listen={self.address(listener)}" for listener in LISTENERS]
        self.spawn(
            "orbit",
            os.environ["ORBIT_BIN"],
            "dev",
            "--nodes=3",
            "--cluster-shards=3",
            f"--backup-target={self.directory / 'backups'}",
            *flags,
            OTEL_EXPORTER_OTLP_ENDPOINT=f"http://127.0.0.1:{collector.server_port}",
            OTEL_EXPORTER_OTLP_PROTOCOL="http/protobuf",
        )
        eventually(lambda: [http("GET", f"http://{target}/readyz") for target in self.targets])

    def start_prometheus(self):
        targets = {"targets": self.targets, "labels": {"machine": "localhost"}}
        config = {
            "global": {"scrape_interval": "2s", "evaluation_interval": "2s"},
            "rule_files": [str(RULE_FILE)],
            "scrape_configs": [{"job_name": "test", "static_configs": [targets]}],
        }
        (self.directory / "prometheus.yml").write_text(yaml.safe_dump(config))
        address = f"127.0.0.1:{self.port + 28}"
        flags = ["--config.file=prometheus.yml", "--storage.tsdb.path=tsdb", f"--web.listen-address={address}"]
        self.spawn("prometheus", "prometheus", *flags)
        eventually(lambda: http("GET", f"http://{address}/-/ready"))
        return f"http://{address}"

    def start_load(self):
        workflows, headers = Path(__file__).with_name("load.yaml").read_bytes(), {"content-type": "application/yaml"}
        eventually(lambda: http("POST", f"{self.api}/v1/workflows", data=workflows, headers=headers))
        flags = [f"--address={self.api}", "--task=work@1.0.0", "--slots=4", "--retry-for=2m"]
        self.spawn("worker", os.environ["ORBIT_BIN"], "worker", "exec", *flags, "--", "sh", "-c", "! grep -q true")
        for task, concurrency in {"work": 4, "unserved": 1}.items():
            limit = {"task": task, "concurrency": concurrency}
            eventually(partial(http, "PUT", f"{self.api}/v1/limits/{task}", json=limit))
        eventually(lambda: self.start_execution("stuck", "stuck", {}))
        schedule = {"schedule_id": "invoices", "workflow": "invoice", "interval": "1s"}
        eventually(lambda: http("POST", f"{self.api}/v1/schedules", json=schedule))
        stopped = threading.Event()
        thread = threading.Thread(target=self.run_load, args=[stopped])
        thread.start()
        self.cleanup.callback(thread.join)
        self.cleanup.callback(stopped.set)

    def start_execution(self, workflow, name, value):
        http("POST", f"{self.api}/v1/executions", json={"workflow": workflow, "execution_id": name, "input": value})

    def run_load(self, stopped):
        """Runs one order at a time, at most five per second, each with a gRPC call and a rejected request."""
        with grpc.insecure_channel(self.address("grpc"), [("grpc.enable_http_proxy", 0)]) as channel:
            for number in itertools.count():
                if stopped.wait(0.2):
                    return
                with suppress(grpc.RpcError):
                    request = worker_pb2.UnregisterRequest(worker_session_id="missing")
                    worker_pb2_grpc.WorkerServiceStub(channel).Unregister(request, timeout=5)
                # Any request may fail during an election. The last one always does.
                with suppress(AssertionError, requests.RequestException):
                    self.start_execution("order", f"order-{number}", {"fail": number % 2 == 0})
                    http("GET", f"{self.api}/v1/executions/order-{number}/wait?timeout_ms=5000")
                    http("GET", f"{self.api}/v1/executions/missing")

    def prometheus(self, path, parameters=None):
        return http("GET", f"{self.prometheus_url}/api/v1/{path}", params=parameters).json()["data"]

    def query(self, expression):
        return self.prometheus("query", {"query": expression})["result"]
