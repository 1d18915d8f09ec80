"""Creating, listing and pruning backups, and who may do that."""

import hashlib
import time

from commands import (
    create,
    empty_node,
    files,
    folder_of,
    gauges,
    invoke,
    launch,
    new_cluster,
    refused,
    restore,
    run,
    statuses,
    write,
)
from orbit_nodes.sandbox import ADMIN, WORKER, until


def test_automatic_backups_are_reported_and_expire(sandbox):
    began = int(time.time())
    node = new_cluster(sandbox, backup_target="backups", backup_interval="1s", backup_retention="1s")
    first = until("a backup", lambda: [name for name, status in statuses(node).items() if status == "COMPLETE"])[-1]
    node.await_log("deleted an expired backup", first)
    assert not list(sandbox.directory.glob(f"backups/*/{first}"))
    assert "COMPLETE" in statuses(node).values()
    now = gauges(node)
    assert began <= now["last_timestamp_seconds"] <= now["restore_point_timestamp_seconds"] <= time.time()
    assert (now["archiving"], now["failing"]) == (1, 0)


def test_a_request_names_a_target_and_never_a_path(sandbox):
    settings = {"backup_target": "backups", "backup_targets": "offsite=offsite"}
    node = new_cluster(sandbox, **settings)
    data = write(node, "order")
    elsewhere = sandbox.directory / "elsewhere"
    for name in ("unknown", elsewhere):
        refused(node, "backup", "create", target=name, saying=["no backup target named", "offsite"])
    assert not elsewhere.exists()

    backup = create(node, target="offsite")
    assert (statuses(node), statuses(node, target="offsite")) == ({}, {backup["id"]: "COMPLETE"})
    assert "is intact" in invoke(node, "backup", "verify", backup["id"], target="offsite").stdout
    # Only the default target counts for the alerts.
    assert gauges(node)["last_timestamp_seconds"] == 0
    new = empty_node(sandbox, **settings)
    refused(new, "backup", "restore", saying=["NOT_FOUND", "no complete backup"])
    assert restore(new, target="offsite") == data


def test_prune_deletes_only_expired_backups_of_its_own_cluster(sandbox, copy_of):
    target, foreign, _ = copy_of("plain")
    (target / "notes.txt").write_text("not a backup")
    before = files(target)
    node = new_cluster(sandbox, backup_target=target)
    old, new = create(node), create(node)
    assert run(node, "backup", "prune", "--yes")["deleted"] == []
    assert run(node, "backup", "prune", "--dry-run", retention="1ms")["deleted"] == [old["id"]]
    refused(node, "backup", "prune", retention="1ms", saying=["--yes"])
    assert statuses(node) == dict.fromkeys([foreign["id"], old["id"], new["id"]], "COMPLETE")

    for deleted in ([old["id"]], []):
        assert run(node, "backup", "prune", "--yes", retention="1ms")["deleted"] == deleted
    assert set(statuses(node)) == {foreign["id"], new["id"]} and not folder_of(target, old).exists()
    assert before.items() <= files(target).items()
    run(node, "backup", "verify", new["id"])


def client(name, action):
    digest = hashlib.sha256(f"{name}-token-3e8b51c0".encode()).hexdigest()
    return f'[[client]]\nid = "{name}"\ntoken_sha256 = "{digest}"\nworkflows = ["*"]\nactions = ["{action}"]\n'


def test_backups_need_the_backup_permission_and_restores_an_admin(sandbox):
    callers = sandbox.write("callers.toml", client("cron", "backup") + client("shop", "*"))
    cron, shop = "cron-token-3e8b51c0", "shop-token-3e8b51c0"
    settings = {"auth_admin_token": ADMIN, "auth_worker_token": WORKER, "auth_callers_file": callers}
    node = empty_node(sandbox, backup_target="backups", audit_file="audit.jsonl", **settings).init(token=ADMIN)
    backup = create(node, token=cron)["id"]
    for command in (["create"], ["list"], ["show", backup], ["verify", backup], ["prune", "--yes"]):
        refused(node, "backup", *command, saying=["UNAUTHENTICATED"])
        for token in (shop, WORKER):
            refused(node, "backup", *command, token=token, saying=["FORBIDDEN"])
        if command != ["create"]:
            run(node, "backup", *command, token=cron)
    for command in (["cluster", "resume", "--yes"], ["list"]):
        refused(node, *command, token=cron, saying=["FORBIDDEN"])
    audit = (sandbox.directory / "audit.jsonl").read_text().splitlines()
    assert any(all(text in line for text in ("backup-create", "client:cron", backup)) for line in audit), audit

    new = empty_node(sandbox, backup_target="backups", **settings)
    refused(new, "backup", "list", saying=["UNAUTHENTICATED"])
    refused(new, "backup", "restore", token=cron, saying=["FORBIDDEN"])
    assert run(new, "backup", "restore", token=ADMIN)["status"] == "PAUSED"


def test_every_node_needs_the_same_folder(sandbox):
    first = new_cluster(sandbox, backup_target="backups")
    data = write(first, "order")
    second = empty_node(sandbox, cluster_seeds=first.address("peer")).ready()
    refused(second, "backup", "create", saying=["set backup.target on every node"])
    launch(second.kill(), backup_target="private").ready()
    refused(second, "backup", "create", saying=["BACKUP_TARGET", "all nodes must share one folder"])
    assert not files(sandbox.directory / "private") and statuses(first) == {}

    launch(second.kill(), backup_target="backups").ready()
    create(second)
    assert restore(empty_node(sandbox, backup_target="backups")) == data
