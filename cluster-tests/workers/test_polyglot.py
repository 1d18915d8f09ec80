"""One execution passes through the workers of all SDKs while nodes are killed."""

import os
import shutil

import pytest
from orbit_nodes.sandbox import ROOT, Sandbox, until

LANGUAGES = os.environ["LANGUAGES"].split()
PAYLOAD = {"cents": 9007199254740993, "text": "Grüße 🚀", "items": [None, True, 1.5]}
# The workers need the caller's toolchains and caches, but no proxy or node settings.
ENVIRONMENT = {
    name: value
    for name, value in os.environ.items()
    if name in ("ORBIT_CACHE", "ORBIT_RUST_WORKER")
    or not (name.startswith("ORBIT_") or name.lower().endswith("_proxy"))
}


@pytest.fixture
def sandbox(tmp_path):
    with Sandbox(tmp_path) as sandbox:
        yield sandbox
    for node in sandbox.nodes:
        shutil.rmtree(tmp_path / node.name, ignore_errors=True)
    for log in sorted(tmp_path.glob("*.log")):
        print(f"--- {log.name}\n{sandbox.log(log.stem)[-3000:]}")


def workflow(directory):
    """Each language holds a task until the test releases it, then passes the payload on."""
    steps, payload = [], "${input}"
    for language in LANGUAGES:
        gate = {"ms": 3_600_000, "until": f"{directory}/{language}.release", "log": f"{directory}/{language}-task.log"}
        for task, value in (("sleep", gate), ("echo", payload)):
            step = {"id": f"{language}_{task}", "task": task, "language": language, "input": value, "timeout": "1h"}
            steps.append(step | {"retry": {"max_attempts": 1}} | ({"after": [steps[-1]["id"]]} if steps else {}))
        payload = f"${{steps.{language}_echo.output}}"
    tasks = {task: {"version": "1.0.0"} for task in ("sleep", "echo")}
    return {"name": "polyglot", "version": "1.0.0", "tasks": tasks, "steps": steps, "result": payload}


def call(node, path, body=None):
    """Repeats an idempotent request during an election."""
    response = until(path, lambda: (response := node.call(f"/v1/{path}", body)).status != 503 and response)
    assert response.status < 300, response.text
    return response.json()


def await_replication(nodes):
    for node in nodes:
        node.ready()
    until("three members", lambda: len(call(nodes[0], "cluster")["nodes"]) == 3)
    until("three voters in every group", lambda: not call(nodes[0], "cluster/plan")["moves"])


def kill_during_step(sandbox, language):
    """Kills the shard's leader, which is also the worker's first address. Returns it and the worker."""

    def leader():
        return next((node for node in sandbox.nodes if call(node, "health")["shards"][0]["role"] == "leader"), None)

    def step_succeeded():
        state = call(survivors[0], "executions/polyglot")
        assert state["status"] in ("RUNNING", "COMPLETED"), state
        return state["units"].get(f"{language}_echo", {}).get("status") == "SUCCEEDED"

    victim = until("a leader", leader)
    survivors = [node for node in sandbox.nodes if node is not victim]
    addresses = ",".join(node.address("grpc") for node in (victim, *survivors))
    settings = {"ORBIT_ADDRESSES": addresses, "ORBIT_WORKER_ID": language}
    worker = sandbox.spawn(language, [ROOT / "workers" / language / "conformance/run"], ENVIRONMENT | settings)
    until(f"the {language} task to start", lambda: sandbox.log(f"{language}-task"))
    victim.process.kill()
    victim.process.wait()
    sandbox.write(f"{language}.release", "")
    until(f"the {language} steps to succeed on two nodes", step_succeeded)
    return victim, worker


def test_a_workflow_in_all_languages_survives_node_kills(sandbox):
    nodes = [sandbox.node() for _ in range(3)]
    settings = {"cluster_seeds": ",".join(node.address("peer") for node in nodes), "cluster_shards": 1}
    for node in nodes:
        node.start(**settings)
    nodes[0].init()
    call(nodes[0], "workflows", workflow(sandbox.directory))
    call(nodes[0], "executions", {"workflow": "polyglot", "execution_id": "polyglot", "input": PAYLOAD})

    workers = {}
    for language in LANGUAGES:
        await_replication(nodes)
        victim, workers[language] = kill_during_step(sandbox, language)
        victim.start(**settings).ready()

    state = call(nodes[0], "executions/polyglot/wait")
    assert (state["status"], state["output"]) == ("COMPLETED", PAYLOAD)
    events = call(nodes[0], "executions/polyglot/history")["events"]
    dispatches = {(event["step"], event["worker_id"]) for event in events if event["type"] == "StepDispatched"}
    assert dispatches == {(f"{language}_{task}", language) for language in LANGUAGES for task in ("sleep", "echo")}
    for language, worker in workers.items():
        worker.terminate()
        assert worker.wait(60) == 0, language
