"""All sessions are on one node of three, each holding a task, when that node is killed.

A session counts as served once it has resumed on another node, and its result is committed. Each must then get and
complete a new task.
"""

import asyncio
import random
import resource
import time
from argparse import Namespace

from orbit_nodes.measured import Figures, Node, Run, require, since
from orbit_nodes.process import kill

from .support import STREAM_ERRORS, RawWorker, cluster, dial, enqueue

TARGET_SECONDS = 10


async def resume(worker: RawWorker, survivors: list[Node], killed_at: float) -> tuple[float, float]:
    """Reconnects with the backoff of the SDKs. Returns the seconds until the welcome and until the ack."""
    jitter, pause, session = random.Random(worker.name), 0.1, worker.session
    while True:
        await asyncio.sleep(pause * jitter.uniform(0.5, 1))
        try:
            await worker.connect(dial(jitter.choice(survivors)), 0)
            welcomed = since(killed_at)
            require(worker.session == session, f"{worker.name} lost its session")
            await worker.complete()
            return welcomed, since(killed_at)
        except STREAM_ERRORS:
            await worker.channel.close(None)
            pause = min(2 * pause, 5)


async def reconnect(run: Run, options: Namespace) -> Figures:
    # The file limit caps each listener (node/server/src/server/files.rs). Above that, sessions share their first connection.
    connections = min((resource.getrlimit(resource.RLIMIT_NOFILE)[0] - 2048) // 4, 10_000) - 10
    require(options.sessions < 1.8 * connections, "too few open files are allowed; raise ulimit -Hn or lower SESSIONS")
    victim, *survivors = cluster(run, 3, "--limits-session-timeout-ms=600000")
    executions = enqueue(victim, 2 * options.sessions)
    workers = [RawWorker(f"worker-{n}") for n in range(options.sessions)]
    channels = [dial(victim) for _ in workers[:connections]]
    # This one process could not send thousands of receipts within their time limit.
    receipts = asyncio.Semaphore(100)

    async def first_task(n: int) -> None:
        async with receipts:
            await workers[n].connect(channels[n % len(channels)], 1)
            await workers[n].take_task()

    async def second_task(worker: RawWorker) -> None:
        async with receipts:
            await worker.send(slots=1)
            await worker.take_task()
        await worker.complete()

    async with asyncio.timeout(300):
        await asyncio.gather(*map(first_task, range(len(workers))))
        killed_at, cpu = time.monotonic(), time.process_time()
        kill(victim.process)
        times = await asyncio.gather(*(resume(worker, survivors, killed_at) for worker in workers))
        cpu = time.process_time() - cpu
        await asyncio.gather(*map(second_task, workers))
    served = sorted(acked for _, acked in times)
    figures = {
        "sessions": len(workers),
        "all_welcomed_seconds": max(welcomed for welcomed, _ in times),
        "median_served_seconds": served[len(served) // 2],
        "all_served_seconds": served[-1],
        "all_completed_a_new_task_seconds": since(killed_at),
        "load_generator_cpu_seconds": round(cpu, 1),
        "survivor_rss_mib": [node.rss_mib() for node in survivors],
        "targets": {"served_in_time": served[-1] <= TARGET_SECONDS},
    }
    for execution in executions:
        survivors[0].finish(execution)
    for channel in (*channels, *(worker.channel for worker in workers)):
        await channel.close(None)
    return figures
