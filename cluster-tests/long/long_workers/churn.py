"""Workers with new ids come and go on three nodes. Compares the first and last sixth of the run after a warm-up.

Tasks are few, because their histories fill RocksDB's write buffers, which would look like a leak.
"""

import asyncio
import itertools
import os
import random
import statistics
import time
from argparse import Namespace

from orbit_nodes.measured import Figures, Node, Run

from .support import RawWorker, cluster, dial, enqueue

TOLERANCE = 1.1
SESSIONS_PER_TASK = 40


class Churn:
    def __init__(self, nodes: list[Node], rate: float) -> None:
        self.nodes, self.rate = nodes, rate
        self.random, self.sessions = random.Random(1), 0

    async def idle_session(self, worker: RawWorker) -> float:
        """Offers slots, then unregisters or vanishes. Returns the milliseconds until the welcome."""
        began = time.monotonic()
        async with dial(self.random.choice(self.nodes)) as channel:
            await worker.connect(channel, 4)
            elapsed = time.monotonic() - began
            await worker.send(heartbeat={})
            if self.random.random() < 0.5:
                await worker.unregister()
        return 1000 * elapsed

    async def busy_session(self, worker: RawWorker) -> float:
        """Crashes with a task, and gets it again on another node. Returns the milliseconds from result to ack."""
        [execution] = enqueue(self.nodes[0], 1)
        async with dial(self.random.choice(self.nodes[1:])) as channel:
            await worker.connect(channel, 1)
            await worker.take_task()
        worker.tokens = []
        async with dial(self.nodes[0]) as channel:
            await worker.connect(channel, 1)
            await worker.take_task()
            began = time.monotonic()
            await worker.complete()
            elapsed = time.monotonic() - began
        self.nodes[0].finish(execution)
        return 1000 * elapsed

    async def window(self, seconds: float) -> dict[str, float]:
        """Returns medians. Memory and descriptors are sums over the nodes."""
        samples: dict[str, list[float]] = {"rss_mib": [], "descriptors": [], "welcome_ms": [], "result_ms": []}
        began = time.monotonic()
        for n in itertools.takewhile(lambda n: n < 2 or time.monotonic() < began + seconds, itertools.count()):
            await asyncio.sleep(began + n / self.rate - time.monotonic())
            self.sessions += 1
            worker = RawWorker(f"worker-{self.sessions}")
            async with asyncio.timeout(120):
                if n % SESSIONS_PER_TASK:
                    samples["welcome_ms"].append(await self.idle_session(worker))
                    continue
                samples["rss_mib"].append(sum(node.rss_mib() for node in self.nodes))
                samples["descriptors"].append(sum(len(os.listdir(f"/proc/{x.process.pid}/fd")) for x in self.nodes))
                samples["result_ms"].append(await self.busy_session(worker))
        medians = {name: round(statistics.median(values), 2) for name, values in samples.items()}
        print(f"churn after {self.sessions} sessions: {medians}", flush=True)
        return medians


async def churn(run: Run, options: Namespace) -> Figures:
    # With one shard, every measured result takes the same route.
    load = Churn(cluster(run, 3, "--cluster-shards=1"), options.churn_rate)
    seconds = 60 * options.churn_minutes
    await load.window(min(seconds / 2, 120))
    windows = [await load.window(seconds / 6) for _ in range(6)]
    return {
        "minutes": options.churn_minutes,
        "sessions": load.sessions,
        **{name: [window[name] for window in windows] for name in windows[0]},
        "targets": {name: windows[-1][name] <= TOLERANCE * first for name, first in windows[0].items()},
    }
