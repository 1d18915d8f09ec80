"""Seeded faults, one at a time. Each third of a run has the same kinds, so that the thirds are comparable."""

import asyncio
import math
import random
import shutil
import signal
import subprocess

from orbit_nodes.measured import require

from .cluster import Api, Cluster
from .journal import Journal


async def stop(process: subprocess.Popen[bytes], how: signal.Signals) -> None:
    require(process.poll() is None, f"process {process.pid} had already exited with {process.returncode}")
    process.send_signal(how)
    code = await asyncio.to_thread(process.wait, 120)
    require(how == signal.SIGKILL or code == 0, f"process {process.pid} shut down with {code}")


class Faults:
    def __init__(self, cluster: Cluster, journal: Journal, seed: int) -> None:
        self._cluster, self._journal, self._random = cluster, journal, random.Random(seed)

    async def run(self) -> None:
        journal, timeline = self._journal, self._journal.timeline
        per_third = timeline.windows // 3
        for window in range(timeline.windows):
            faults = [self.kill_node, self.restart_node, self.freeze_node, self.restart_worker]
            # A moved replica starts with an empty log. With frequent moves, no log would reach its limit.
            if window % per_third == per_third // 2:
                faults.append(self.replace_node)
            self._random.shuffle(faults)
            for slot, fault in enumerate(faults):
                offset = (slot + self._random.uniform(0.1, 0.5)) / len(faults)
                await journal.sleep_until((window + offset) * timeline.seconds / timeline.windows)
                journal.healthy_since_s = math.inf
                await fault()
                await self._cluster.settle()
                journal.healthy_since_s = journal.now_s()
                journal.add(f"fault:{fault.__name__}", 1)
                journal.say("recovered")

    async def kill_node(self) -> None:
        await self._restart(signal.SIGKILL)

    async def restart_node(self) -> None:
        await self._restart(signal.SIGTERM)

    async def _restart(self, how: signal.Signals) -> None:
        node, down_s = self._random.choice(self._cluster.restartable), self._random.randint(0, 20)
        self._journal.say(f"{how.name} to {node.name}, down for {down_s} s")
        await stop(node.process, how)
        await asyncio.sleep(down_s)
        node.launch()

    async def freeze_node(self) -> None:
        node, frozen_s = self._random.choice(self._cluster.nodes), self._random.randint(2, 20)
        self._journal.say(f"SIGSTOP to {node.name} for {frozen_s} s")
        node.process.send_signal(signal.SIGSTOP)
        try:
            await asyncio.sleep(frozen_s)
        finally:
            node.process.send_signal(signal.SIGCONT)

    async def restart_worker(self) -> None:
        how = self._random.choice([signal.SIGKILL, signal.SIGTERM])
        self._journal.say(f"{how.name} to a worker")
        await stop(self._cluster.workers.pop(), how)
        self._cluster.workers.append(self._cluster.start_worker())

    async def replace_node(self) -> None:
        cluster = self._cluster
        node, api = self._random.choice(cluster.restartable), Api(cluster.home, cluster.permanent)
        self._journal.say(f"{node.name} leaves, and joins again without data")
        ids = {member["name"]: member["id"] for member in (await api.get("cluster"))["nodes"]}
        await api.post("cluster/leave", node_id=ids[node.name])
        await stop(node.process, signal.SIGTERM)
        await asyncio.to_thread(shutil.rmtree, cluster.home / node.name)
        node.launch()
