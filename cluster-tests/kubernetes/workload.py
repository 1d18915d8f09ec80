"""A client that starts executions through the Service, and the comparison with the workers' ledger."""

import http.client
import json
import socket
import ssl
import threading
import time
import uuid
from collections import defaultdict
from typing import Any

from kube import ORBIT, STATE, get, wait_for

# The command line's default for --retry-for.
RETRY_SECONDS = 5


class RequestError(Exception):
    pass


class Workload:
    def __init__(self) -> None:
        # Read once, so that a token changed by an upgrade or reinstall fails the run.
        self.token = ORBIT.token()
        self.tls: ssl.SSLContext | None = None
        self.acknowledged: list[str] = []
        self.failures: list[str] = []
        self.retries = 0
        self.find_service()
        self.stopping = threading.Event()
        self.threads = [threading.Thread(target=self.start_executions, daemon=True) for _ in range(2)]
        for thread in self.threads:
            thread.start()

    def find_service(self) -> None:
        self.address = get("service/orbit")["spec"]["clusterIP"]

    def send(self, path: str, body: object) -> tuple[int, bytes]:
        connection = http.client.HTTPConnection("orbit", 7400)
        try:
            connection.sock = socket.create_connection((self.address, 7400), timeout=2)
            connection.sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            if self.tls:
                connection.sock = self.tls.wrap_socket(connection.sock, server_hostname="orbit")
            headers = {"authorization": f"Bearer {self.token}", "content-type": "application/json"}
            connection.request("POST" if body else "GET", path, json.dumps(body) if body else None, headers)
            response = connection.getresponse()
            return response.status, response.read()
        finally:
            connection.close()

    def request(self, path: str, body: object = None) -> Any:
        """Retries as docs/api.md describes."""
        deadline = time.monotonic() + RETRY_SECONDS
        while True:
            try:
                status, content = self.send(path, body)
            except (OSError, http.client.HTTPException) as error:
                status, content = 503, repr(error).encode()
            if status < 300:
                return json.loads(content)
            if status not in (429, 500, 503) or time.monotonic() > deadline:
                raise RequestError(f"{path}: {status} {content.decode()}")
            self.retries += 1
            time.sleep(1 if status == 429 else 0.1)

    def start_executions(self) -> None:
        while not self.stopping.wait(0.3):
            name = uuid.uuid4().hex
            try:
                self.request("/v1/executions", {"workflow": "ledger", "execution_id": name, "input": {"id": name}})
                self.acknowledged.append(name)
            except RequestError as error:
                self.failures.append(str(error))

    def wait_for_progress(self) -> None:
        """Waits until ten executions that start from now on have run their last step."""
        first = len(self.acknowledged)

        def has_progressed() -> bool:
            ledger = read_ledger()
            return sum((name, "credit") in ledger for name in self.acknowledged[first:]) >= 10

        wait_for("new executions to finish", has_progressed)

    def verify(self) -> dict[str, int]:
        self.stopping.set()
        for thread in self.threads:
            thread.join()
        wait_for("all executions to finish", lambda: not self.request("/v1/executions?status=RUNNING")["executions"])
        ledger = read_ledger()
        for name in self.acknowledged:
            state = self.request(f"/v1/executions/{name}")
            assert (state["status"], state.get("output")) == ("COMPLETED", {"id": name}), state
            assert (name, "debit") in ledger and (name, "credit") in ledger, f"{name} skipped a step"
        for step, deliveries in ledger.items():
            assert len({key for key, _ in deliveries}) == 1, f"{step} changed its idempotency key"
            assert sum(not marked for _, marked in deliveries) <= 1, f"{step} ran twice without redelivery"
        return {
            "acknowledged_and_completed": len(self.acknowledged),
            "steps": len(ledger),
            "steps_repeated_as_redelivery": sum(len(deliveries) > 1 for deliveries in ledger.values()),
        }


def read_ledger() -> dict[tuple[str, str], list[tuple[str, bool]]]:
    """Maps each execution and step to the idempotency key and redelivery flag of its deliveries."""
    ledger = defaultdict(list)
    for file in STATE.glob("shared/disks/*/tasks"):
        # The last line may still be incomplete.
        for line in file.read_text().split("\n")[:-1]:
            execution, step, key, redelivery = line.split(" ")
            ledger[execution, step].append((key, redelivery == "true"))
    return ledger
