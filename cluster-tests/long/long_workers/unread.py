"""A worker offers 10,000 slots and keeps sending heartbeats, but never reads. A healthy one joins ten seconds later."""

import asyncio
import time
from argparse import Namespace
from pathlib import Path

from orbit_nodes.measured import Figures, Node, Run, since
from orbit_sdk import Worker

from .support import STREAM_ERRORS, RawWorker, cluster, dial, discard, enqueue

TASK_KIB = 256
GROWTH_LIMIT_MIB = 128
CUT_OFF_LIMIT_SECONDS = 120


async def stall(node: Node) -> float | None:
    """Returns the seconds until the stream fails or its heartbeats stop counting."""
    async with dial(node) as channel:
        worker, began = RawWorker("stalled"), time.monotonic()
        await worker.connect(channel, 10_000)
        while since(began) < CUT_OFF_LIMIT_SECONDS:
            await asyncio.sleep(0.5)
            try:
                await asyncio.wait_for(worker.send(heartbeat={}), CUT_OFF_LIMIT_SECONDS)
            except STREAM_ERRORS:
                return since(began)
            if not any(row["worker_id"] == worker.name and row["online"] for row in node.call("workers")["workers"]):
                return since(began)
    return None


async def work_off(run: Run, mib: int, *, stalled: bool) -> Figures:
    [node] = cluster(run, 1)
    tasks = mib * 1024 // TASK_KIB
    executions = enqueue(node, tasks, "x" * 1024 * TASK_KIB)
    if stalled:
        cut_off = asyncio.create_task(stall(node))
        await asyncio.sleep(10)
    healthy, began, sizes = Worker(node.grpc, id="healthy"), time.monotonic(), list[int]()
    healthy.task("echo")(lambda text: sizes.append(len(text)))
    serving = asyncio.create_task(healthy.serve())
    for execution in executions:
        await asyncio.to_thread(node.finish, execution)
    figures: Figures = {"healthy_worker_seconds": since(began), "repeated_tasks": len(sizes) - tasks}
    if stalled:
        figures["cut_off_seconds"] = await cut_off
    status = Path(f"/proc/{node.process.pid}/status").read_text()
    figures["peak_rss_mib"] = int(status.partition("VmHWM:")[2].split()[0]) // 1024
    healthy.stop()
    await serving
    discard(node)
    return figures


async def unread(run: Run, options: Namespace) -> Figures:
    """Storing the tasks takes memory too, so the baseline is the same work without the stalled worker."""
    baseline = await work_off(run, options.unread_mib, stalled=False)
    stalled = await work_off(run, options.unread_mib, stalled=True)
    targets = {
        "cut_off": stalled["cut_off_seconds"] is not None,
        "bounded_memory": stalled["peak_rss_mib"] - baseline["peak_rss_mib"] <= GROWTH_LIMIT_MIB,
        "no_repeated_tasks": stalled["repeated_tasks"] == 0,
    }
    return {"input_mib": options.unread_mib, "baseline": baseline, "stalled": stalled, "targets": targets}
