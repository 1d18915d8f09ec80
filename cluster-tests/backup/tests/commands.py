"""The operator's commands, and the data that the tests back up."""

import json
import random

from orbit_nodes.sandbox import ECHO, orbit, until

KEY = "6d0c1f7e92ab4853c7e1d09b35fa6c28e4b7091d5a3fc862b19e07d4a5c3f618"
DEFAULTS = {"cluster_shards": 2, "backup_interval": "off", "backup_restore_point_interval": "1s"}


def invoke(node, *arguments, **settings):
    """Runs a command against a node, or without one if `node` is None."""
    return orbit(*arguments, address=f"http://{node.address() if node else '127.0.0.1:0'}", **settings)


def run(node, *arguments, **settings):
    """The JSON output of a command that must succeed."""
    result = invoke(node, *arguments, output="json", retry_for="30s", **settings)
    assert result.returncode == 0, result
    return json.loads(result.stdout)


def refused(node, *arguments, saying, **settings):
    """Runs a command that must fail with all of the given texts. Returns its output."""
    result = invoke(node, *arguments, **settings)
    output = result.stdout + result.stderr
    assert result.returncode in (1, 2) and all(text in output for text in saying), result
    return output


def empty_node(sandbox, **settings):
    node = sandbox.node()
    node.settings = DEFAULTS | settings
    return launch(node)


def launch(node, **changes):
    """Starts a node with its earlier settings and these changes, and waits until it listens."""

    def listens():
        assert node.process.poll() is None, node.log()
        return node.call("/v1/cluster/restore").status != 503

    node.settings |= changes
    node.start(**node.settings)
    until(f"{node.name} to listen", listens)
    return node


def new_cluster(sandbox, **settings):
    node = empty_node(sandbox, **settings).init()
    post(node, "/v1/workflows", ECHO)
    return node


def post(node, path, body):
    """Repeats an idempotent request during an election."""
    response = until(path, lambda: (response := node.call(path, body)).status != 503 and response)
    assert response.status < 300, response.text
    return response.json()


def write(node, prefix, count=8, size=100):
    """Starts executions that wait for a worker. Returns their inputs by id."""
    names = (f"{prefix}-{number}" for number in range(count))
    data = {name: {"text": random.Random(name).randbytes(size // 2).hex()} for name in names}
    for name, value in data.items():
        post(node, "/v1/executions", {"workflow": "echo", "execution_id": name, "input": value})
    return data


def read(node):
    """The inputs of all executions by id."""
    listed = until("the executions", lambda: node.call("/v1/executions?limit=1000").json().get("executions"))
    names = (execution["execution_id"] for execution in listed)
    return {name: node.call(f"/v1/executions/{name}").json()["input"] for name in names}


def create(node, **settings):
    backup = run(node, "backup", "create", **settings)
    assert backup["status"] == "COMPLETE", backup
    return backup


def show(node, backup):
    return run(node, "backup", "show", backup["id"])


def statuses(node, **settings):
    return {backup["id"]: backup["status"] for backup in run(node, "backup", "list", **settings)["backups"]}


def restore(node, *arguments, **settings):
    """Restores a cluster, checks its consistency, and returns its data."""
    assert run(node, "backup", "restore", *arguments, **settings)["status"] == "PAUSED"
    run(node.ready(), "admin", "check")
    return read(node)


def next_restore_point(node, backup):
    """Waits for a restore point that has all earlier writes, and returns its time."""

    def last():
        return node.call(f"/v1/backups/{backup['id']}").json().get("restore_until_ms", 0)

    # The cut of the first new point may have begun before the writes.
    time_ms = until("a restore point", last)
    for _ in range(2):
        time_ms = until("a later restore point", lambda time_ms=time_ms: (now := last()) > time_ms and now)
    return time_ms


def gauges(node):
    """The `orbit_backup_*` metrics, without that prefix."""
    lines = node.call("/metrics", listener="health").text.splitlines()
    samples = (line.removeprefix("orbit_backup_") for line in lines if line.startswith("orbit_backup_"))
    return {sample.split()[0].partition("{")[0]: float(sample.split()[-1]) for sample in samples}


def folder_of(target, backup):
    return target / backup["cluster"] / backup["id"]


def files(folder):
    return {path: path.read_bytes() for path in sorted(folder.rglob("*")) if path.is_file()}
