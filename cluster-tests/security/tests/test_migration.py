"""Follows "Secure a running cluster" of docs/security.md under load."""

import itertools
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

from orbit_nodes.sandbox import ADMIN, DISCONNECTED, ECHO, TIMEOUT, WORKER, orbit, request, until


class Load:
    """One client per node, and a ledger of the starts that each node acknowledged."""

    def __init__(self, sandbox):
        self.credentials, self.stopped = {}, threading.Event()
        self.ledger = {node: [] for node in sandbox.nodes}
        pool = sandbox.enter_context(ThreadPoolExecutor())
        sandbox.callback(self.stopped.set)
        self.clients = [pool.submit(self.run, node) for node in self.ledger]

    def run(self, node):
        for number in itertools.count():
            if self.stopped.wait(0.1):  # at most 10 starts per second
                return
            name = f"{node.name}-{number}"
            start = {"workflow": "echo", "execution_id": name, "input": {"name": name}}
            with suppress(*DISCONNECTED):
                response = node.call("/v1/executions", start, **self.credentials)
                assert response.status in (200, 201, 429, 503), response
                if response.status < 300:
                    self.ledger[node].append(name)

    def await_progress(self):
        targets = [(names, len(names) + 5) for names in self.ledger.values()]

        def has_progressed():
            for client in self.clients:
                if client.done():
                    client.result()
            return all(len(names) >= target for names, target in targets)

        until("starts on every node", has_progressed)

    def finish(self):
        self.stopped.set()
        for client in self.clients:
            client.result()
        return itertools.chain(*self.ledger.values())


def test_an_open_cluster_is_secured_without_losing_a_write(sandbox, ca):
    nodes = [sandbox.node() for _ in range(3)]
    first, admin = nodes[0], {"token": ADMIN, "tls": ca.client()}
    # A task in a poll response that a restart cuts off is redelivered after a heartbeat or a session timeout.
    common = {"limits_heartbeat_interval_ms": 500, "limits_session_timeout_ms": 5000}
    for node in nodes:
        node.start(**common, cluster_seeds=first.address("peer"))
    first.init()
    for node in nodes:
        node.ready()
    until("balanced shards", lambda: [node["leads"] for node in first.call("/v1/cluster").json()["nodes"]] == [1] * 3)
    until("a deployment", lambda: first.call("/v1/workflows", ECHO).status in (200, 201))
    plain, secure = (",".join(f"{scheme}://{node.address()}" for node in nodes) for scheme in ("http", "https"))
    worker, load = sandbox.worker(address=plain, slots=8), Load(sandbox)
    load.await_progress()
    secured = common | ca.install() | {"auth_admin_token": ADMIN, "auth_worker_token": WORKER}

    def restart_all(**settings):
        for node in nodes:
            node.stop().start(**secured, **settings).ready()
            load.await_progress()

    restart_all(auth_optional="true", tls_optional="true")
    first.await_log("auth.optional admitted a request without a credential")
    assert first.call(token="a-wrong-token").status == 401

    load.credentials = admin
    sandbox.worker(address=secure, slots=8, ca=ca.file, token=WORKER)
    worker.terminate()
    assert worker.wait(TIMEOUT) == 0
    load.await_progress()

    restart_all()

    connection = sandbox.enter_context(first.connect(ca.client()))

    def final_state(name):
        response = request(connection, f"/v1/executions/{name}/wait", token=ADMIN)
        assert response.status in (200, 503), response
        return response.status == 200 and response.json()["status"] != "RUNNING" and response.json()

    for name in load.finish():
        state = until(f"{name} to finish", lambda name=name: final_state(name))
        assert (state["status"], state.get("output")) == ("COMPLETED", {"name": name})
    for node in nodes:
        assert (node.call(token=ADMIN).status, node.call(tls=ca.client()).status) == (400, 401)
    check = orbit("admin", "check", address=secure, ca=ca.file, token=ADMIN, retry_for="30s")
    assert check.returncode == 0, check
