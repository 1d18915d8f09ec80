"""Workloads of applications. Each verifies its result and leaves nothing running, except the ledgers."""

import asyncio
import base64
import hmac
import json
import random
import time

from orbit_nodes.measured import require

from .cluster import OPERATION_TIMEOUT_S, Cluster, eventually
from .operation import Operation, Workloads, expect, expect_error, history

WORKLOADS = Workloads()
every = WORKLOADS.every

LEDGERS = 16
LIMITS = {
    "serial": {"task": "increment.serial", "key": "execution.id", "concurrency": 1},
    "paced": {"task": "increment.paced", "key": "execution.id", "rate": "2/s"},
    "exclusive": {"workflow": "exclusive", "key": "input.n", "concurrency": 1},
}
WEBHOOK_SECRET = "the-secret-of-the-soak-webhook"
TICK_S = 5


async def set_up(cluster: Cluster) -> None:
    for name, limit in LIMITS.items():
        await cluster.api.send("PUT", f"/v1/limits/{name}", limit)
    hook = {"workflow": "chain", "scheme": "hmac", "execution_id": "body.id", "payload": "{'n': body.n}"}
    await cluster.api.post("webhooks", name="soak", settings=hook, secret=WEBHOOK_SECRET)
    timing = {"interval": f"{TICK_S}s", "overlap": "allow", "catch_up_window": "10m"}
    await cluster.api.post("schedules", schedule_id="tick", workflow="timer", **timing)


@every(0.5)
async def tasks(op: Operation) -> None:
    await op.run("chain", op.n + 3)


@every(5)
async def retries(op: Operation) -> None:
    await op.run("retry", 3)


@every(2)
async def timers(op: Operation) -> None:
    await op.run("timer", True)


@every(10)
async def timeouts(op: Operation) -> None:
    await expect_error(op.run("timeout", None), "TIMEOUT")


@every(10)
async def races(op: Operation) -> None:
    await op.run("race", op.n)


@every(4)
async def signals(op: Operation) -> None:
    gate = await op.start("gate")
    expect(await gate.query("n"), op.n)
    await op.run("sender", None, suffix="-sender", to=gate.id)
    expect(await gate.result(), op.n)
    expect(await gate.query("opened", wait=1), op.n)


@every(1)
async def ledger(op: Operation) -> None:
    name = f"ledger.{op.n % LEDGERS}"
    await op.client.signal_with_start("ledger", {"total": 0}, id=name, signal="add", payload=op.n, dedup_id=op.id)
    op.ledgers[name] += op.n
    await op.client.execution(name).signal("add", op.n, dedup_id=op.id)


@every(4)
async def keyed_signals(op: Operation) -> None:
    # Either the signal or the wait comes first. The second signal expires without a wait.
    await asyncio.gather(op.client.signal_by_key("keyed", "open", op.n, key=op.id, ttl=90), op.run("keyed", op.n))
    expect((await op.client.signal_by_key("keyed", "open", 0, key=f"{op.id}-unused", ttl=90)).state, "kept")


@every(5)
async def children(op: Operation) -> None:
    await op.run("parent", [op.n + 3, op.n + 4])


@every(10)
async def fan_out(op: Operation) -> None:
    await op.run("fan-out", list(range(1, 21)))


@every(5)
async def compensation(op: Operation) -> None:
    saga = await op.start("saga")
    await expect_error(saga.result(), "REFUSED")
    expect((await saga.state())["compensation"], "completed")
    dispatched = dict.fromkeys(event["step"] for event in await history(saga) if event["type"] == "StepDispatched")
    expect(list(dispatched), ["a", "b", "compensate:b", "compensate:a", "on:exit.report"])


@every(5)
async def repeat(op: Operation) -> None:
    await op.run("repeat", op.n + 4)


@every(10)
async def function_replies(op: Operation) -> None:
    tally = await op.start("tally")
    # The second signal repeats the first, and must get its reply without being added.
    for number, payload, total in ((1, 5, 5), (1, 5, 5), (2, 7, 12), (3, 0, 12)):
        reply = await tally.signal_and_wait("add", payload, dedup_id=str(number), timeout=OPERATION_TIMEOUT_S)
        expect(reply, op.n + total + 1)
    expect(await tally.result(), op.n + 12)


@every(10)
async def function_compensation(op: Operation) -> None:
    refused = await op.start("refused")
    await expect_error(refused.result(), "REFUSED")
    expect((await refused.state())["compensation"], "completed")
    expect(await refused.query("doubled"), 2 * (op.n + 1))
    steps = [event["step"] for event in await history(refused) if event["type"] == "StepSucceeded"]
    expect([step for step in steps if step.startswith("compensate:")], ["compensate:main.b@1", "compensate:main.a@1"])


@every(2)
async def large_payloads(op: Operation) -> None:
    # These payloads also fill the Raft logs to their size limit within the warm-up.
    text = base64.b64encode(random.Random(op.n).randbytes(216 << 10)).decode()
    await op.run("large", text[::-1], text=text)


@every(4)
async def http_task(op: Operation) -> None:
    await op.run("http", op.n, url=f"http://{op.cluster.services.address}/echo")


@every(10)
async def command_worker(op: Operation) -> None:
    await op.run("command", op.n)


@every(TICK_S, is_timed=False)
async def schedules(op: Operation) -> None:
    due_ms = (int(time.time()) // TICK_S + 1) * TICK_S * 1000
    await asyncio.sleep(TICK_S + 2)

    async def outcomes() -> list[str]:
        recent = (await op.api.get("schedules/tick"))["recent"]
        return [one["outcome"] for one in recent if one["scheduled_at_ms"] == due_ms and one["outcome"] != "STARTED"]

    expect(await eventually("the occurrence", outcomes), ["COMPLETED"])


@every(5)
async def delayed_starts(op: Operation) -> None:
    due_ms = int(time.time() * 1000) + 1000
    execution = await op.client.start("exclusive", {"n": op.n}, id=op.id, start_after=1)
    started_ms, _ = await execution.result()
    require(started_ms >= due_ms, f"started {due_ms - started_ms} ms early")


@every(10)
async def concurrency_limits(op: Operation) -> None:
    running = set()
    for event in await history(await op.run("limited", [1, 2, 3], task="increment.serial")):
        if event["type"] == "StepDispatched":
            running.add(event["step"])
        elif event["type"] in ("StepSucceeded", "StepAttemptUncertain"):
            running.discard(event["step"])
        require(len(running) <= 1, f"{running} ran at once")


@every(10)
async def rate_limits(op: Operation) -> None:
    events = await history(await op.run("limited", [1, 2, 3], task="increment.paced"))
    times_ms = [event["timestamp_ms"] for event in events if event["type"] == "StepDispatched"]
    require(times_ms[-1] - times_ms[0] >= 900, f"dispatches at {times_ms} exceed the rate")


@every(10)
async def workflow_limits(op: Operation) -> None:
    executions = [await op.start("exclusive", suffix) for suffix in ("-a", "-b")]
    first, second = sorted([await execution.result() for execution in executions])
    require(first[1] <= second[0], f"the periods {first} and {second} overlap")


@every(5)
async def deferred_completion(op: Operation) -> None:
    execution, file = await op.start("deferred"), op.cluster.home / "tokens" / op.id
    await asyncio.sleep(0.2)
    await eventually("the completion token", lambda: asyncio.to_thread(file.exists))
    expect((await op.client.complete_deferred(file.read_text(), op.n)).accepted, True)
    expect(await execution.result(), op.n)
    file.unlink()


@every(10)
async def webhooks(op: Operation) -> None:
    body = {"id": op.id, "n": op.n}
    headers = {"x-signature": hmac.new(WEBHOOK_SECRET.encode(), json.dumps(body).encode(), "sha256").hexdigest()}
    await op.api.send("POST", "/hooks/soak", body, **headers)
    expect(await op.client.execution(op.id).result(), op.n + 3)
    expect((await op.api.send("POST", "/hooks/soak", body, **headers))["outcome"], "duplicate")


@every(5)
async def streams(op: Operation) -> None:
    execution = await op.start("slow")
    abandoned = execution.stream()
    await anext(abandoned)
    await abandoned.aclose()
    updates = [update async for update in execution.stream()]
    expect(updates[-1].status, "COMPLETED")
    expect([update.event for update in updates if update.kind == "event"], await history(execution))

    async def has_end() -> bool:
        # A node that shuts down closes its streams early.
        return "WorkflowCompleted" in await op.api.get(f"executions/{op.id}/stream")

    await eventually("the last server-sent event", has_end)
