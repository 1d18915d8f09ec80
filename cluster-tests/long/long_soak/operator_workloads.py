"""Workloads of operators: searches, interventions and checks."""

import json
import time
from typing import Any

from orbit_nodes.measured import require
from orbit_sdk import OrbitError

from .cluster import Api, eventually
from .operation import Operation, Workloads, expect, expect_error

WORKLOADS = Workloads()
every = WORKLOADS.every


@every(5)
async def search(op: Operation) -> None:
    await op.run("chain", -op.n + 3, n=-op.n)
    found = op.client.list_executions(workflow="chain", attributes={"n": -op.n})
    expect([summary.id async for summary in found], [op.id])
    expect((await op.api.get(f"executions:count?workflow=chain&attr.n={-op.n}"))["count"], 1)


@every(15)
async def dashboard(op: Operation) -> None:
    problems = {group["kind"]: group["count"] for group in (await op.api.get("problems"))["groups"]}
    expect(problems.get("internal_error", 0), 0)
    for path in ("executions", "executions:count?group_by=workflow", "queues", "workers", "limits", "batches"):
        await op.api.get(path)
    require("<html" in await op.api.send("GET", "/ui/"), "the web UI is missing")


@every(10)
async def pause(op: Operation) -> None:
    gate = await op.start("gate")
    await gate.pause()
    await gate.signal("open", op.n)
    expect((await op.api.get(f"executions/{op.id}/explanation"))["summary"]["status"], "PAUSED")
    await gate.resume()
    expect(await gate.result(), op.n)


@every(10)
async def cancel_and_delete(op: Operation) -> None:
    waiting = await op.start("keyed")
    expect((await op.api.post(f"executions/{op.id}/preview", action="cancel"))["status"], "CANCELLED")
    await waiting.cancel()
    await expect_error(waiting.result(), "CANCELLED")
    await op.api.delete(f"executions/{op.id}")
    await expect_error(waiting.state(), "NOT_FOUND")


@every(10)
async def redrive(op: Operation) -> None:
    broken = await op.start("broken")
    await expect_error(broken.result(), "FLAKY")
    try:
        await op.api.post(f"executions/{op.id}/redrive", steps=["a"], action="resolve", output=op.n)
    except OrbitError as error:
        expect(error.code, "NOT_REDRIVABLE")  # The result shows whether an earlier attempt took effect.
    expect(await broken.result(), op.n)


@every(10)
async def rerun(op: Operation) -> None:
    await op.run("chain", op.n + 3)
    again = await op.api.post(f"executions/{op.id}/rerun", from_step="b", new_execution_id=f"{op.id}-again")
    expect(again["kept_steps"], ["a"])
    expect(await op.client.execution(again["execution_id"]).result(), op.n + 3)


@every(10)
async def migration(op: Operation) -> None:
    execution = await op.client.start("versioned", id=op.id, version="1.0.0")
    await op.api.post(f"executions/{op.id}/migrate", version="2.0.0")
    await execution.signal("open")
    expect(await execution.result(), "new")


@every(15)
async def backtest(op: Operation) -> None:
    await op.run("chain", -op.n + 3, n=-op.n)
    source = json.dumps(await op.api.get("workflows/chain"))
    report = await op.api.post("backtests", source=source, format="json", filter={"attributes": {"n": str(-op.n)}})
    expect([report[count] for count in ("unchanged", "changed", "untested")], [1, 0, 0])


@every(15, is_timed=False)
async def batches(op: Operation) -> None:
    gates = [await op.start("gate", f"-{index}") for index in range(4)]
    # A repeat starts a second batch, which is harmless because a gate takes only one signal.
    matches = {"workflow": "gate", "attr.n": op.n}
    batch = await op.api.post("executions:batch", filter=matches, action="signal", signal="open", payload=op.n)
    expect([await gate.result() for gate in gates], [op.n] * 4)

    async def is_done() -> bool:
        return bool((await op.api.get(f"batches/{batch['batch_id']}"))["status"] == "DONE")

    await eventually("the end of the batch", is_done)


@every(30, is_timed=False)
async def temporary_settings(op: Operation) -> None:
    await op.api.send("PUT", "/v1/limits/temporary", {"workflow": "race", "concurrency": 100})
    await op.api.post("schedules", schedule_id=op.id, workflow="race", input={"n": op.n}, cron="0 2 * * *")
    started = await op.api.post(f"schedules/{op.id}/trigger")

    async def has_completed() -> bool:
        recent = (await op.api.get(f"schedules/{op.id}"))["recent"]
        return {one["outcome"] for one in recent} == {"COMPLETED"}

    await eventually("the triggered execution", has_completed)
    expect(await op.client.execution(started["execution_id"]).result(), op.n)
    await op.api.delete(f"schedules/{op.id}")
    await op.api.delete("limits/temporary")


@every(15)
async def access_control(op: Operation) -> None:
    await expect_error(op.api.send("GET", "/v1/executions", authorization=f"Bearer {op.id}"), "UNAUTHENTICATED")
    token = (op.cluster.home / "worker.token").read_text()
    await expect_error(op.api.send("GET", "/v1/executions", authorization=f"Bearer {token}"), "FORBIDDEN")


@every(60, is_timed=False)
async def restore_points(op: Operation) -> None:
    await backup_until(op.api, time.time() - 60)


@every(60, is_timed=False)
async def consistency(op: Operation) -> None:
    op.journal.add("rows", sum(shard["rows"] for shard in await check(op.api)))


async def backup_until(api: Api, time_s: float) -> str:
    """Waits for a restore point after that time, and returns the id of its backup."""

    async def matches() -> list[str]:
        complete = [one for one in (await api.get("backups"))["backups"] if one["status"] == "COMPLETE"]
        return [one["id"] for one in complete if one["restore_until_ms"] >= time_s * 1000]

    return (await eventually("a restore point", matches))[0]


async def check(api: Api) -> list[dict[str, Any]]:
    """Runs `admin check`, which must find nothing, and returns its report of each shard."""
    shards = list((await api.post("admin/check"))["shards"])
    findings = [finding for shard in shards for finding in shard["findings"]]
    require(not findings, f"admin check found {findings[:5]}")
    return shards
