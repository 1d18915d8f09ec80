"""Choosing what to restore, and the pause that follows."""

from datetime import UTC, datetime, timedelta

from commands import (
    create,
    empty_node,
    files,
    folder_of,
    invoke,
    launch,
    new_cluster,
    next_restore_point,
    post,
    read,
    refused,
    restore,
    run,
    statuses,
    write,
)
from orbit_nodes.sandbox import REGISTRATION, until

NAP = {"name": "nap", "version": "1.0.0", "steps": [{"id": "nap", "sleep": "${input.time}"}]}


def rfc3339(time_ms):
    return (datetime.fromtimestamp(0, UTC) + timedelta(milliseconds=time_ms)).isoformat()


def test_a_restore_has_exactly_the_writes_up_to_its_time(sandbox):
    node = new_cluster(sandbox, backup_target="backups")
    first = write(node, "first")
    backup = create(node)
    second = write(node, "second")
    middle = next_restore_point(node, backup)
    third = write(node, "third")
    next_restore_point(node, backup)
    node.kill()

    by_id, by_time, latest = (empty_node(sandbox, backup_target="backups") for _ in range(3))
    refused(by_time, "backup", "restore", at=rfc3339(backup["restore_from_ms"] - 1), saying=["no complete backup"])
    refused(by_id, "backup", "restore", "20200101-000000-0000", saying=["NOT_FOUND", "orbit backup list"])
    # A gap in the archived log is an error, and not a silently older state.
    segments = files(folder_of(sandbox.directory / "backups", backup) / "log/1")
    for path in segments:
        path.unlink()
    for command in (["verify", backup["id"]], ["restore"]):
        refused(latest, "backup", *command, saying=["has no file with log entry"])
    for path, content in segments.items():
        path.write_bytes(content)

    assert restore(by_id, backup["id"]) == first
    assert restore(by_time, at=rfc3339(middle)) == first | second
    assert restore(latest) == first | second | third
    joiner = empty_node(sandbox, backup_target="backups", cluster_seeds=latest.address("peer")).ready()
    assert read(joiner) == first | second | third


def test_from_reads_a_folder_without_a_node(sandbox, copy_of):
    target, backup, _ = copy_of("plain")
    source = {"from": target}
    assert statuses(None, **source) == {backup["id"]: "COMPLETE"}
    assert run(None, "backup", "show", backup["id"], **source) == backup
    assert run(None, "backup", "verify", backup["id"], **source)["problems"] == []
    table = invoke(None, "backup", "list", **source).stdout
    assert all(text in table for text in (backup["id"], backup["cluster"], "COMPLETE")), table
    refused(None, "backup", "list", f"--from={target / 'typo'}", saying=["is not a folder"])


def test_a_target_with_two_clusters_needs_a_choice(sandbox, copy_of):
    other, (target, backup, data) = copy_of("encrypted").backup, copy_of("plain")
    node = empty_node(sandbox, backup_target=target)
    refused(node, "backup", "restore", saying=[backup["cluster"], other["cluster"], "name a cluster"])
    assert restore(node, cluster=backup["cluster"]) == data


def test_a_node_with_data_is_not_overwritten(sandbox, copy_of):
    node = new_cluster(sandbox, backup_target=copy_of("plain").target)
    data = write(node, "own")
    refused(node, "backup", "restore", saying=["CLUSTER_EXISTS", "empty data directories"])
    assert read(node) == data
    assert "not paused" in invoke(node, "cluster", "resume").stdout


def test_the_shard_count_must_match(sandbox, copy_of):
    target, _, data = copy_of("plain")
    node = empty_node(sandbox, backup_target=target, cluster_shards=5)
    refused(node, "backup", "restore", saying=["cluster.shards is 5", "set it to 2"])
    assert restore(launch(node.kill(), cluster_shards=2)) == data


def status(node, execution):
    return node.call(f"/v1/executions/{execution}").json()["status"]


def poll(node, wait_ms):
    session = post(node, "/v1/workers/register", REGISTRATION)["worker_session_id"]
    return node.call("/v1/workers/poll", {"worker_session_id": session, "wait_ms": wait_ms})


def back_up_a_timer(node):
    """Returns an execution whose timer is pending in the last backup. A slow machine needs a longer timer."""
    post(node, "/v1/workflows", NAP)
    for seconds in (2, 8, 32):
        name = f"nap-{seconds}"
        post(node, "/v1/executions", {"workflow": "nap", "execution_id": name, "input": {"time": f"{seconds}s"}})
        create(node)
        if status(node, name) == "RUNNING":
            return name
    raise AssertionError("every timer fired during its backup")


def test_a_restored_cluster_does_nothing_until_it_is_resumed(sandbox):
    old = new_cluster(sandbox, backup_target="backups")
    write(old, "dispatched", count=1)
    task = poll(old, 30_000).json()
    write(old, "queued", count=1)
    nap = back_up_a_timer(old)
    old.kill()
    before = files(sandbox.directory / "backups")

    node = empty_node(sandbox, backup_target="backups", backup_interval="24h")
    restore(node)
    # Repeating the command is harmless, and the pause survives a restart.
    restore(launch(node.kill()).ready())
    write(node, "new", count=1)
    until("an overdue timer", lambda: run(node, "cluster", "resume", "--dry-run")["overdue_timers"]["count"] == 1)
    refused(node, "cluster", "resume", saying=["overdue timers", nap, "tasks in flight", "dispatched-0", "--yes"])
    assert poll(node, 700).status == 204
    assert status(node, nap) == "RUNNING"
    assert files(sandbox.directory / "backups") == before

    report = run(node, "cluster", "resume", "--yes")
    assert report["was_paused"] and report["tasks_in_flight"]["count"] == 1
    assert not run(node, "cluster", "resume", "--yes")["was_paused"]
    assert {poll(node, 30_000).json()["execution_id"] for _ in range(2)} == {"queued-0", "new-0"}
    # The worker has outlived the old cluster, and its result still counts.
    assert post(node, "/v1/tasks/complete", {"token": task["token"], "output": 1})["accepted"]
    until("the executions to complete", lambda: {status(node, nap), status(node, "dispatched-0")} == {"COMPLETED"})
    node.await_log("running a backup")


def test_a_restore_says_how_much_older_its_point_is_than_the_requested_time(sandbox, copy_of):
    target, backup, _ = copy_of("plain")
    offline = [f"--from={target}", f"--into=new,127.0.0.1:1,{sandbox.directory / 'offline'}"]
    tomorrow = rfc3339(backup["restore_until_ms"] + 86_460_000)
    for node, arguments in ((empty_node(sandbox, backup_target=target), []), (None, offline)):
        result = invoke(node, "backup", "restore", *arguments, at=tomorrow)
        assert result.returncode == 0 and "is 24h 1m older than the requested time" in result.stderr, result


def test_a_restore_by_id_warns_that_it_leaves_out_later_restore_points(sandbox, copy_of):
    target, backup, _ = copy_of("plain")
    for name, arguments, warns in (("by-id", [backup["id"]], True), ("latest", [], False)):
        offline = [f"--from={target}", f"--into=new,127.0.0.1:1,{sandbox.directory / name}"]
        result = invoke(None, "backup", "restore", *arguments, *offline)
        assert result.returncode == 0 and ("later restore points" in result.stderr) == warns, result
