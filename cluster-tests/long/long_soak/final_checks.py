"""Checks after the load: nothing is stuck, lost or left behind, and the last restore point works."""

import asyncio
import signal
import time
from collections.abc import Mapping

from orbit_nodes.measured import Figures, Node, require

from .cluster import RETENTION_S, Api, Cluster, eventually
from .faults import stop
from .journal import Journal
from .operation import expect
from .operator_workloads import backup_until, check

# Each hash slot keeps the number of its last message from each shard. A shard also has a few checkpoints.
IDLE_ROWS_PER_SHARD = 4096 + 20
# A delivery and its repeat are kept for days, whatever the retention is.
ROWS_PER_WEBHOOK_OPERATION = 6
# A shard keeps each workflow's activity in four rings of rows. These are their minutes per row, and their lengths.
ACTIVITY_RINGS = ((1, 60), (15, 96), (120, 84), (480, 90))


def activity_rows(minutes: int) -> int:
    """The most rows that one workflow fills in one shard. A run can begin and end within an interval."""
    return sum(min(length, minutes // interval + 2) for interval, length in ACTIVITY_RINGS)


async def await_count(api: Api, query: str, expected: int) -> None:
    async def matches() -> bool:
        return bool((await api.get(f"executions:count?{query}"))["count"] == expected)

    await eventually(f"{expected} executions with {query}", matches)


async def totals(api: Api, ledgers: Mapping[str, int]) -> dict[str, int]:
    return {name: (await api.get(f"executions/{name}/queries/total"))["value"] for name in ledgers}


async def drain(api: Api, ledgers: Mapping[str, int]) -> None:
    await api.delete("schedules/tick")
    await await_count(api, "statuses=RUNNING,PAUSED", len(ledgers))
    expect(await totals(api, ledgers), dict(ledgers))
    for shard in await check(api):
        expect(["hash" in replica for replica in shard["replicas"]], [True] * 3)


async def restore(cluster: Cluster, ledgers: Mapping[str, int]) -> Figures:
    backup = await backup_until(cluster.api, time.time())
    verified = await cluster.api.post(f"backups/{backup}/verify")
    expect(verified["problems"], [])
    node = Node(cluster.run, "restored", cluster.node_ports(), *cluster.access_settings())
    api = Api(cluster.home, [node])
    await api.post("cluster/restore", backup_id=backup, at=str(verified["restore_until_ms"]))

    async def is_restored() -> bool:
        progress = await api.get("cluster/restore")
        require(progress["status"] != "FAILED", f"the restore failed: {progress}")
        return bool(progress["status"] == "PAUSED")

    await eventually("the restore", is_restored)
    expect(await totals(api, ledgers), dict(ledgers))
    executions = sum(shard["executions"] for shard in await check(api))
    await stop(node.process, signal.SIGTERM)
    return {"verified_backup_files": verified["files"], "restored_executions": executions}


async def expire(api: Api, journal: Journal, ledgers: Mapping[str, int]) -> Figures:
    """Counts the rows that outlive every execution. This finds leaks that are too small to show on disk."""
    for name in ledgers:
        await api.send("POST", f"/v1/executions/{name}/signals/add?dedup_id=end", 0)
    await asyncio.sleep(RETENTION_S)
    await await_count(api, "since=0", 0)
    workflows = {workflow["name"] for workflow in (await api.get("workflows"))["workflows"]}
    rows_per_shard = IDLE_ROWS_PER_SHARD + len(workflows) * activity_rows(journal.timeline.minutes)

    async def rows_within_limit() -> Figures | None:
        await asyncio.sleep(10)
        shards = await check(api)
        rows = sum(shard["rows"] for shard in shards)
        limit = rows_per_shard * len(shards) + ROWS_PER_WEBHOOK_OPERATION * journal.totals("done")["webhooks"]
        journal.say(f"{rows} rows are left, and {limit} may stay")
        return {"rows_left": rows, "rows_left_limit": limit} if rows <= limit else None

    return await eventually("the deletion of expired rows", rows_within_limit, RETENTION_S)


async def run(cluster: Cluster, journal: Journal, ledgers: Mapping[str, int]) -> Figures:
    journal.say("draining")
    await cluster.settle()
    await drain(cluster.api, ledgers)
    journal.say("verifying and restoring the next restore point")
    figures = await restore(cluster, ledgers)
    journal.say("waiting for retention to delete everything")
    figures |= await expire(cluster.api, journal, ledgers)
    await cluster.settle()
    for log in cluster.home.glob("*.log"):
        require(b"panicked" not in log.read_bytes(), f"{log.name} reports a panic")
    return figures
