"""Migrated executions and withdrawn versions in a restored cluster."""

from typing import Any

from commands import create, empty_node, new_cluster, next_restore_point, post, restore, run
from orbit_nodes.sandbox import Node, Sandbox


def document(version: str) -> dict[str, Any]:
    steps = [
        {"id": "hold", "when": "execution.run == 1", "await": {"signal": "go"}},
        {"id": "again", "after": ["hold"], "when": "has(input.again)", "continue_as_new": {"input": {}}},
    ]
    return {"name": "plan", "version": version, "signals": {"go": {}}, "steps": steps, "result": version}


def history(node: Node, execution: str) -> Any:
    return node.call(f"/v1/executions/{execution}/history").json()


def change_versions(node: Node, prefix: str, withdrawn: str) -> list[str]:
    """Migrates one execution in place and one at its next run, and withdraws a version. Returns the execution ids."""
    inputs = {"now": {}, "next_run": {"again": True}}
    for at, value in inputs.items():
        name = f"{prefix}-{at}"
        post(node, "/v1/executions", {"workflow": "plan", "version": "1.0.0", "execution_id": name, "input": value})
        post(node, f"/v1/executions/{name}/migrate", {"version": "2.0.0", "at": at})
    post(node, f"/v1/workflows/plan/versions/{withdrawn}/withdraw", {})
    return [f"{prefix}-{at}" for at in inputs]


def test_migrations_and_withdrawals_are_restored_from_the_image_and_from_the_log(sandbox: Sandbox) -> None:
    old = new_cluster(sandbox, backup_target="backups")
    for major in range(1, 5):
        post(old, "/v1/workflows", document(f"{major}.0.0"))
    names = change_versions(old, "image", "3.0.0")
    backup = create(old)
    names += change_versions(old, "log", "4.0.0")
    next_restore_point(old, backup)
    histories = {name: history(old, name) for name in names}
    old.kill()

    node = empty_node(sandbox, backup_target="backups")
    restore(node)
    assert {name: history(node, name) for name in names} == histories
    run(node, "cluster", "resume", "--yes")

    assert node.call("/v1/workflows/plan").json()["version"] == "2.0.0"
    for version in ("3.0.0", "4.0.0"):
        refusal = node.call("/v1/executions", {"workflow": "plan", "version": version}).json()
        assert refusal["error"]["details"]["reason"] == "WITHDRAWN"
    for name in names:
        post(node, f"/v1/executions/{name}/signals/go?dedup_id=once", {})
        assert node.call(f"/v1/executions/{name}/wait").json()["output"] == "2.0.0"
        moves = [(found["from_version"], found["version"]) for found in history(node, name)["annotations"]]
        assert moves == [("1.0.0", "2.0.0")]
    run(node, "admin", "check")
