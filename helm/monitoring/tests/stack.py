"""A three-node cluster under light load, with a worker, an OTLP collector and Prometheus, all on loopback."""

import itertools
import signal
import threading
import time
from contextlib import suppress
from functools import partial
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import grpc
import requests
import yaml
from orbit.worker.v1 import worker_pb2, worker_pb2_grpc
from orbit_nodes.process import flags
from orbit_nodes.sandbox import ORBIT
from shipped import RULE_FILE

TIMEOUT_S = 120


def eventually(check, deadline=None):
    """Repeats `check` until it passes, and returns its result. After the deadline, raises its last failure."""
    deadline = deadline or time.monotonic() + TIMEOUT_S
    while True:
        try:
            return check()
        except AssertionError, requests.RequestException:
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
    """Starts everything in `sandbox`."""

    def __init__(self, sandbox):
        self.sandbox, self.directory = sandbox, sandbox.directory
        # Their ports are 10 apart, like those of `orbit dev --nodes`.
        self.nodes = [sandbox.node() for _ in range(3)]
        self.api = f"http://{self.nodes[0].address()}"
        self.targets = [node.address("health") for node in self.nodes]
        self.start_cluster()
        self.prometheus_url = self.start_prometheus()
        self.start_load()
        # All checks share one deadline, so that several failures do not add up their timeouts.
        self.deadline = time.monotonic() + TIMEOUT_S

    def spawn(self, name, *command, **variables):
        # After SIGTERM, `orbit dev` waits for its nodes to exit.
        self.sandbox.spawn(name, command, variables, stop=signal.SIGTERM)

    def start_cluster(self):
        collector = self.sandbox.serve(ThreadingHTTPServer(("127.0.0.1", 0), Collector))
        self.spawn(
            "orbit",
            ORBIT,
            "dev",
            "--nodes=3",
            "--cluster-shards=3",
            f"--backup-target={self.directory / 'backups'}",
            *flags(self.nodes[0].listen_settings()),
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
        address = f"127.0.0.1:{self.sandbox.port + 28}"
        options = ["--config.file=prometheus.yml", "--storage.tsdb.path=tsdb", f"--web.listen-address={address}"]
        self.spawn("prometheus", "prometheus", *options)
        eventually(lambda: http("GET", f"http://{address}/-/ready"))
        return f"http://{address}"

    def start_load(self):
        workflows, headers = Path(__file__).with_name("load.yaml").read_bytes(), {"content-type": "application/yaml"}
        eventually(lambda: http("POST", f"{self.api}/v1/workflows", data=workflows, headers=headers))
        options = [f"--address={self.api}", "--task=work@1.0.0", "--slots=4", "--retry-for=2m"]
        self.spawn("worker", ORBIT, "worker", "exec", *options, "--", "sh", "-c", "! grep -q true")
        for task, concurrency in {"work": 4, "held": 0}.items():
            limit = {"task": task, "concurrency": concurrency}
            eventually(partial(http, "PUT", f"{self.api}/v1/limits/{task}", json=limit))
        eventually(lambda: self.start_execution("stuck", "stuck", {}))
        schedule = {"schedule_id": "invoices", "workflow": "invoice", "interval": "1s"}
        eventually(lambda: http("POST", f"{self.api}/v1/schedules", json=schedule))
        stopped = threading.Event()
        thread = threading.Thread(target=self.run_load, args=[stopped])
        thread.start()
        self.sandbox.callback(thread.join)
        self.sandbox.callback(stopped.set)

    def start_execution(self, workflow, name, value):
        http("POST", f"{self.api}/v1/executions", json={"workflow": workflow, "execution_id": name, "input": value})

    def run_load(self, stopped):
        """Runs one order at a time, at most five per second, each with a gRPC call and a rejected request."""
        with grpc.insecure_channel(self.nodes[0].address("grpc"), [("grpc.enable_http_proxy", 0)]) as channel:
            for number in itertools.count():
                if stopped.wait(0.2):
                    return
                with suppress(grpc.RpcError):
                    request = worker_pb2.UnregisterRequest(worker_session_id="missing")
                    worker_pb2_grpc.WorkerServiceStub(channel).Unregister(request, timeout=5)
                # Any request may fail during an election. The last one always does.
                with suppress(AssertionError, requests.RequestException):
                    self.start_execution("declined", f"declined-{number}", {})
                    self.start_execution("order", f"order-{number}", {"fail": number % 2 == 0})
                    http("GET", f"{self.api}/v1/executions/order-{number}/wait?timeout_ms=5000")
                    http("GET", f"{self.api}/v1/executions/missing")

    def prometheus(self, path, parameters=None):
        return http("GET", f"{self.prometheus_url}/api/v1/{path}", params=parameters).json()["data"]

    def query(self, expression):
        return self.prometheus("query", {"query": expression})["result"]
