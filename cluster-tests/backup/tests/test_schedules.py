"""Schedules and delayed starts in a restored cluster."""

from commands import create, empty_node, new_cluster, post, restore, run
from orbit_nodes.sandbox import until

SCHEDULE = {"schedule_id": "tick", "workflow": "echo", "interval": "1s", "overlap": "allow", "catch_up_window": "1h"}


def events(node, execution):
    return {event["type"]: event for event in node.call(f"/v1/executions/{execution}/history").json()["events"]}


def firings(node):
    """The execution id and the task's idempotency key, by nominal time."""
    found = {}
    for summary in node.call("/v1/executions?schedule=tick&limit=1000").json()["executions"]:
        history = events(node, name := summary["execution_id"])
        found[history["WorkflowCreated"]["scheduled_at"]] = (name, history["StepScheduled"]["idempotency_key"])
    return found


def delay(node, execution, delay_ms):
    post(node, "/v1/executions", {"workflow": "echo", "execution_id": execution, "start_after_ms": delay_ms})
    return events(node, execution)["WorkflowCreated"]["scheduled_at"]


def test_a_restored_schedule_waits_and_then_repeats_its_firings_with_the_same_keys(sandbox):
    old = new_cluster(sandbox, backup_target="backups", backup_archive="false")
    first_ms = post(old, "/v1/schedules", SCHEDULE)["created_at_ms"] // 1000 * 1000 + 1000
    later_ms = delay(old, "later", 3_600_000)
    until("the first firing", lambda: firings(old))
    backup_ms = create(old)["restore_from_ms"]
    original = until("firings after the backup", lambda: max(found := firings(old)) > backup_ms + 2000 and found)
    old.kill()

    node = empty_node(sandbox, backup_target="backups")
    restore(node)
    due_ms = delay(node, "soon", 1000)
    until("the start time", lambda: node.call("/v1/executions").json()["as_of_ms"] > due_ms + 200)
    assert max(firings(node)) < max(original)
    assert "WorkflowStarted" not in events(node, "soon")

    run(node, "cluster", "resume", "--yes")
    until("the catch-up", lambda: firings(node).keys() >= set(range(first_ms, due_ms, 1000)))
    assert firings(node).items() >= original.items()
    until("the delayed start", lambda: "StepScheduled" in events(node, "soon"))
    assert node.call("/v1/executions/later").json()["start_at_ms"] == later_ms
    run(node, "admin", "check")
