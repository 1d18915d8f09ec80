"""Backups and archives that cannot continue are replaced, and a batch continues after a restore."""

from commands import (
    create,
    empty_node,
    folder_of,
    invoke,
    launch,
    new_cluster,
    post,
    restore,
    run,
    show,
    statuses,
    write,
)
from orbit_nodes.sandbox import until


def await_replacement(node, backup):
    def replacement():
        return next((name for name, now in statuses(node).items() if name != backup["id"] and now == "COMPLETE"), None)

    return until("a new backup", replacement)


def test_a_backup_whose_manifest_is_damaged_is_replaced(sandbox):
    node = new_cluster(sandbox, backup_target="backups")
    data, backup = write(node, "kept"), create(node)
    (folder_of(sandbox.directory / "backups", backup) / "manifest").write_bytes(b"damaged")
    name = await_replacement(node, backup)
    node.kill()
    assert restore(empty_node(sandbox, backup_target="backups"), name) == data


def test_a_failed_backup_is_reported_and_repeated(sandbox):
    node = new_cluster(sandbox, backup_target="backups", backup_rate_bytes=65_536)
    write(node, "slow", size=400_000)
    backup = run(node, "backup", "create", "--no-wait")
    (folder_of(sandbox.directory / "backups", backup) / "started").unlink()
    until("the failure", lambda: show(node, backup)["status"] == "FAILED")
    assert "has no folder of backup" in run(node, "backup", "list")["error"]
    await_replacement(launch(node.kill(), backup_interval="1h", backup_rate_bytes=1 << 30).ready(), backup)


def test_an_outage_that_outlasts_the_retained_log_starts_a_new_backup(sandbox, s3):
    node = new_cluster(sandbox, **s3.settings, cluster_shards=1)
    post(node, "/v1/workflows", {"name": "instant", "version": "1.0.0", "steps": [{"id": "one", "compute": "1"}]})
    backup = create(node)
    s3.is_down = True
    # The log has each input once. Together they exceed the 512 MiB that are retained.
    for _ in range(320):
        post(node, "/v1/executions", {"workflow": "instant", "execution_id": "e", "input": {"text": "x" * 2_000_000}})
        assert invoke(node, "delete", "e").returncode == 0
    s3.is_down = False
    run(node, "backup", "verify", await_replacement(node, backup))


def test_a_batch_continues_after_a_restore_and_counts_each_execution_once(sandbox):
    node = new_cluster(sandbox, backup_target="backups", limits_batch_rate=1)
    write(node, "e", count=120)
    batch = post(node, "/v1/executions:batch", {"filter": {"workflow": "echo"}, "action": "cancel"})["batch_id"]
    until("the first chunk", lambda: node.call(f"/v1/batches/{batch}").json()["done"])
    create(node)
    node.kill()

    node = empty_node(sandbox, backup_target="backups")
    restore(node)
    assert 0 < node.call(f"/v1/batches/{batch}").json()["done"] < 120
    run(node, "cluster", "resume", "--yes")
    until("the batch to end", lambda: node.call(f"/v1/batches/{batch}").json()["status"] == "DONE")
    assert node.call(f"/v1/batches/{batch}").json()["done"] == 120
    assert node.call("/v1/executions:count?status=cancelled").json()["count"] == 120
