"""Nodes whose settings, key or share would weaken the cluster's backups."""

import shutil
import threading
from pathlib import Path

import pytest
from commands import (
    KEY,
    create,
    empty_node,
    files,
    gauges,
    invoke,
    launch,
    new_cluster,
    next_restore_point,
    refused,
    restore,
    run,
    statuses,
    write,
)
from mock_s3 import Store
from orbit_nodes.sandbox import orbit, until


def is_encrypted(folder):
    # A file with `#` in its name is still being written.
    return {text[:8] for path, text in files(folder).items() if "#" not in path.name} == {b"ORBITBK\x02"}


def await_failure(node, text):
    until(f"{text!r} in the list", lambda: text in invoke(node, "backup", "list").stderr)
    until("the failing gauge", lambda: gauges(node)["failing"] == 1)


def ssh_key(secret):
    """The shape of a file from `ssh-keygen`, in which the first two lines are the same for all keys of a type."""
    label = "OPENSSH PRIVATE KEY"
    return f"-----BEGIN {label}-----\n{'A' * 70}\n{secret}\n-----END {label}-----\n"


@pytest.mark.parametrize("missing", ["key_file", "target"])
def test_a_node_that_joins_without_a_setting_is_reported_and_weakens_nothing(sandbox, missing):
    settings = {"backup_target": "backups", "backup_key_file": sandbox.write("key", KEY)}
    first = new_cluster(sandbox, **settings)
    backup, problem = create(first), f"it has no backup.{missing}"
    second = empty_node(sandbox, cluster_seeds=first.address("peer"), **settings | {f"backup_{missing}": ""}).ready()
    refused(second, "backup", "create", saying=["BACKUP_TARGET", problem])
    refused(first, "backup", "create", saying=["BACKUP_TARGET", problem])
    assert [gauges(node)["policy_mismatch"] for node in (first, second)] == [0, 1]

    assert invoke(second, "leave", "--node=1", retry_for="30s").returncode == 0
    first.kill()
    await_failure(second, problem)
    second.await_log("node 2 does not follow", problem)
    data = write(second, "order", count=2)
    launch(second.kill(), **settings).ready()
    next_restore_point(second, backup)
    until("the gauges to clear", lambda: gauges(second)["failing"] == gauges(second)["policy_mismatch"] == 0)
    assert statuses(second) == {backup["id"]: "COMPLETE"}
    second.kill()
    assert is_encrypted(sandbox.directory / "backups")
    assert restore(empty_node(sandbox, **settings)) == data


def test_a_node_without_the_key_cannot_take_the_first_backup(sandbox):
    first = new_cluster(sandbox, backup_target="backups", backup_key_file=sandbox.write("key", KEY))
    second = empty_node(sandbox, backup_target="backups", cluster_seeds=first.address("peer")).ready()
    refused(second, "backup", "create", saying=["node 2 has no backup.key_file"])


def test_a_key_can_be_added_and_rotated_but_only_a_revision_drops_it(sandbox):
    node = new_cluster(sandbox, backup_target="backups")
    create(node)
    create(launch(node.kill(), backup_key_file=sandbox.write("key", KEY)).ready())
    new = KEY[::-1]
    for count, keys in enumerate((new, f"{new}\n{KEY}", new), 1):
        sandbox.write("key", keys)
        node.await_log("reloaded the backup keys", count=count)
        if count == 1:
            refused(node, "backup", "create", saying=["lacks the key of the last backup"])
        else:
            create(node)

    launch(node.kill(), backup_key_file="", backup_targets="offsite=offsite").ready()
    refused(node, "backup", "create", target="offsite", saying=["set backup.policy_revision to 1"])
    launch(node.kill(), backup_policy_revision=1).ready()
    run(None, "backup", "verify", create(node)["id"], f"--from={sandbox.directory / 'backups'}")
    launch(node.kill(), backup_target="", backup_policy_revision=2).ready()
    node.await_log("replaced the backup policy", "revision=2")
    assert gauges(node) == {}


def test_a_key_that_is_replaced_during_a_restore_point_is_not_forgotten(sandbox):
    store = sandbox.serve(Store(sandbox))
    node = new_cluster(sandbox, **store.settings, backup_key_file=sandbox.write("key", KEY))
    create(node)
    put, held, released = store.put, threading.Event(), threading.Event()

    def hold_restore_point(key, *rest):
        if "/points/" in key:
            held.set()
            released.wait(60)
        return put(key, *rest)

    store.put = hold_restore_point
    until("a restore point", held.is_set)
    sandbox.write("key", KEY[::-1])
    node.await_log("reloaded the backup keys")
    released.set()
    node.await_log("cannot archive the logs")
    refused(node, "backup", "create", saying=["lacks the key of the last backup"])


def test_a_restored_cluster_keeps_the_policy(sandbox):
    settings = {"backup_target": "backups", "backup_key_file": sandbox.write("key", KEY)}
    old = new_cluster(sandbox, **settings)
    data = write(old, "order", count=1)
    create(old)
    old.kill()
    node = empty_node(sandbox, **settings)
    assert restore(node) == data
    launch(node.kill(), backup_key_file="", backup_interval="1h").ready()
    run(node, "cluster", "resume", "--yes")
    node.await_log("cannot start an automatic backup")
    refused(node, "backup", "create", saying=["it has no backup.key_file"])
    assert gauges(node)["policy_mismatch"] == 1
    assert is_encrypted(sandbox.directory / "backups")
    create(launch(node.kill(), **settings).ready())


def test_a_weaker_schedule_applies_once_all_nodes_have_it(sandbox):
    node = new_cluster(sandbox, backup_target="backups")
    old, new = create(node), create(node)
    other = empty_node(sandbox, backup_target="backups", cluster_seeds=node.address("peer")).ready()
    weaker = {"backup_retention": "1s", "backup_archive": "false", "backup_restore_point_interval": "1h"}
    launch(node.kill(), **weaker).ready()
    until("the warning", lambda: "retention is 1s instead of 168h" in invoke(node, "backup", "list").stderr)
    next_restore_point(node, new)
    assert run(node, "backup", "prune", "--yes")["deleted"] == []
    assert gauges(node)["policy_mismatch"] == 1

    launch(other.kill(), **weaker).ready()
    until("the new policy", lambda: gauges(node)["archiving"] == gauges(node)["policy_mismatch"] == 0)
    assert run(node, "backup", "prune", "--yes")["deleted"] == [old["id"]]


def test_an_unmounted_share_fails_backups_until_it_returns(sandbox):
    mount_point = sandbox.directory / "backups"
    node = new_cluster(sandbox, backup_target=mount_point)
    backup = create(node)
    node.kill()
    share = mount_point.rename(sandbox.directory / "share")
    mount_point.mkdir()
    refused(launch(node).ready(), "backup", "create", saying=["BACKUP_TARGET", "not mounted"])
    await_failure(node, "not mounted")
    data = write(node, "order", count=2)
    assert not list(mount_point.iterdir())

    # Stop the node, so that no restore point sees both states of the folder.
    node.kill()
    share.replace(mount_point)
    next_restore_point(launch(node).ready(), backup)
    create(launch(node.kill(), backup_target="moved").ready())
    assert restore(empty_node(sandbox, backup_target=mount_point)) == data


def test_without_archiving_a_lost_target_is_reported_and_a_new_one_gets_a_backup(sandbox):
    node = new_cluster(sandbox, backup_target="backups", backup_archive="false", backup_interval="1h")
    create(node)
    data = write(node, "order", count=1)
    (sandbox.directory / "backups").rename(sandbox.directory / "share")
    await_failure(node, "not mounted")
    launch(node.kill(), backup_target="moved").ready()
    until("a backup", lambda: list(statuses(node).values()) == ["COMPLETE"] and gauges(node)["failing"] == 0)
    assert restore(empty_node(sandbox, backup_target="moved")) == data


def test_an_older_copy_of_the_target_gets_a_new_backup(sandbox):
    node = new_cluster(sandbox, backup_target="backups")
    backup = create(node)
    node.kill()
    shutil.copytree(sandbox.directory / "backups", sandbox.directory / "copy")
    data = write(launch(node).ready(), "order", count=2)
    next_restore_point(node, backup)
    launch(node.kill(), backup_target="copy").ready()
    until("a second backup", lambda: list(statuses(node).values()) == ["COMPLETE"] * 2)
    assert restore(empty_node(sandbox, backup_target="copy")) == data


def test_a_key_that_only_the_archive_has_used_is_remembered(sandbox):
    node = new_cluster(sandbox, backup_target="backups")
    backup = create(node)
    next_restore_point(launch(node.kill(), backup_key_file=sandbox.write("key", KEY)).ready(), backup)
    await_failure(launch(node.kill(), backup_key_file="").ready(), "it has no backup.key_file")


def test_the_whole_of_a_private_key_file_encrypts(sandbox):
    settings = {"backup_target": "backups", "backup_key_file": sandbox.write("id", ssh_key(KEY))}
    node = new_cluster(sandbox, **settings)
    data, backup = write(node, "order", count=1), create(node)
    verify = ["backup", "verify", backup["id"], f"--from={sandbox.directory / 'backups'}"]
    refused(None, *verify, backup_key_file=sandbox.write("other", ssh_key(KEY[::-1])), saying=["does not have"])
    assert restore(empty_node(sandbox, **settings)) == data


def cluster_of_format_4(sandbox):
    """A node with an SSH key, and its backup settings."""
    shutil.copytree(Path(__file__).parents[3] / "compat/backups/0.8.0/files", sandbox.directory / "golden")
    golden_key = sandbox.write("golden-key", "the-public-test-key-of-the-golden-backups")
    node = empty_node(sandbox, cluster_shards=4, backup_target="golden", backup_key_file=golden_key)
    run(node, "backup", "restore")
    settings = {"backup_target": "backups", "backup_key_file": sandbox.write("id", ssh_key(KEY))}
    run(launch(node.ready().kill(), **settings).ready(), "cluster", "resume", "--yes")
    return node, settings


def test_before_format_5_backups_stay_encrypted_and_readable_after_a_rollback(sandbox):
    node, settings = cluster_of_format_4(sandbox)
    old = create(node)
    assert gauges(node)["policy_mismatch"] == 1 and "anyone can read" in invoke(node, "backup", "list").stderr
    # Another SSH key has the same first line, which is the key of 0.8.0.
    other = {"backup_key_file": sandbox.write("other", ssh_key(KEY[::-1])), "from": sandbox.directory / "backups"}
    run(None, "backup", "verify", old["id"], **other)
    refused(launch(node.kill(), backup_key_file="").ready(), "backup", "create", saying=["it has no backup.key_file"])

    create(launch(node.kill(), **settings).ready())
    before = set(statuses(node))
    until("the upgrade", lambda: invoke(node, "cluster", "raise").returncode == 0)
    new = until("a backup", lambda: {name for name, status in statuses(node).items() if status == "COMPLETE"} - before)
    refused(None, "backup", "verify", new.pop(), **other, saying=["does not have"])
    assert gauges(node)["policy_mismatch"] == 0


def test_a_backup_that_runs_during_the_upgrade_to_format_5_is_replaced(sandbox):
    node, _ = cluster_of_format_4(sandbox)
    running = run(launch(node.kill(), backup_rate_bytes=1_024).ready(), "backup", "create", "--no-wait")
    until("the upgrade", lambda: invoke(node, "cluster", "raise").returncode == 0)
    launch(node.kill(), backup_rate_bytes=1 << 30).ready()
    until("a second backup", lambda: "COMPLETE" in (statuses(node) | {running["id"]: None}).values())


def test_before_format_5_a_leader_without_the_key_keeps_the_archive(sandbox):
    node, settings = cluster_of_format_4(sandbox)
    backup = create(node)
    await_failure(launch(node.kill(), backup_key_file="").ready(), "it has no backup.key_file")
    next_restore_point(launch(node.kill(), **settings).ready(), backup)


def test_before_format_5_backups_stay_encrypted_after_a_quorum_recovery(sandbox):
    node, _ = cluster_of_format_4(sandbox)
    create(node)
    assert orbit("cluster", "recover", "--yes", data_dir=sandbox.directory / node.kill().name).returncode == 0
    refused(launch(node, backup_key_file="").ready(), "backup", "create", saying=["it has no backup.key_file"])
    assert is_encrypted(sandbox.directory / "backups")


def test_a_public_key_fails_backups_until_a_secret_is_added(sandbox):
    public = f"ssh-ed25519 AAAA{KEY} ann@host\n"
    node = new_cluster(
        sandbox, backup_target="backups", backup_interval="1h", backup_key_file=sandbox.write("id", public)
    )
    refused(node, "backup", "create", saying=["only public text"])
    await_failure(node, "only public text")
    assert not files(sandbox.directory / "backups")
    sandbox.write("id", f"{KEY}\n{public}")
    until("a backup", lambda: "COMPLETE" in statuses(node).values() and gauges(node)["failing"] == 0)
